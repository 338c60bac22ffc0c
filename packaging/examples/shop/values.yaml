shop:
  version: "1.0"
  mirror: https://releases.example/shop
  # Of shop-VERSION.tar.gz: a signature of the site covers this line, and so the download.
  sha256: "0000000000000000000000000000000000000000000000000000000000000000"
