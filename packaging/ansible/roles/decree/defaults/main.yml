# Files on the control machine: an RPM, a .deb, or the packages decreed and decree of Debian 12.
decree_packages: []
# From decree token create, for agents or for members. A host that has joined also accepts an expired token.
decree_token: ""
# May the store's site write files and run commands on this host, as root?
decree_services_from_store: true
# Further flags of decreed, as in ["--labels", "zone=a"].
decree_flags: []
# How often to try again, after 5 s, while the package manager is busy or the store cannot be reached.
decree_retries: 120
