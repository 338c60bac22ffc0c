foreach(name apply_hosts apply_layers apply_versions)
    decree_integration_test(${name})
endforeach()
decree_integration_test(five_hosts RELEASE programs)
