decree_integration_test(dns_records NEEDS decree-dns)
decree_integration_test(dns_diff_coredns LONG NEEDS decree-dns)
