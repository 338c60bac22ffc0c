# Packs the tree that packaging/build-portable has prepared. The files stay as they are in the tarball.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w9.gzdio
%global _binary_filedigest_algorithm 8
%global _buildhost decree
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: decreed
Version: %{decree_version}
Release: %{decree_release}
Summary: Replicated store, agent and command line for configuration files
License: Apache-2.0, and the licences in /usr/share/doc/decreed/licences
AutoReqProv: no
Provides: decree = %{version}-%{release}
Requires(post): /usr/sbin/useradd

%description
Decree keeps configuration files up to date on many hosts. This package has all
its programs with their libraries. It starts the agent, and a single member with
TLS and authentication. One command lets the host join a cluster instead.

%install
cp -a "%{decree_work}/root/usr" "%{buildroot}"

%files -f %{decree_work}/files
%defattr(-,root,root,-)

%pre
# The tarball's programs and units would hide those of the package.
if [ -e /usr/local/lib/decree/installed ]; then
    echo "Decree's tarball is installed in /usr/local. First run: /usr/local/lib/decree/install --remove" >&2
    echo "Options and data stay, and the package uses them." >&2
    exit 1
fi

%post
if [ "$1" = 1 ]; then set -- --first; else set --; fi
/usr/lib/decree/setup "$@" || [ $? = 3 ]

%preun
if [ "$1" = 0 ]; then
    /usr/lib/decree/setup --disable || true
    rm -rf /usr/lib/decree/runtime /usr/lib/decree/host
fi

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
