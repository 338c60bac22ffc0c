prometheus:
  global:
    scrape_interval: 30s
    external_labels:
      site: example
