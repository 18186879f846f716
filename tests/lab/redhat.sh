# shellcheck shell=bash disable=SC2154
# Hosts that playbooks take for Rocky Linux 9: Debian's userland with the real dnf and rpm, a repository of rpm packages, and
# neither apt nor dpkg. They do not have Red Hat's kernel, SELinux, C library or packages.
#
# `on`, `here`, `work` and `quorate` are the test's (lib.sh).

# What runs on the host that builds the packages. `pack NAME VERSION ARCH [HEADER…]` makes one of the files below /opt/build/NAME;
# its scripts are /opt/build/NAME.scripts.
pack='pack() {
  name=$1 version=$2 arch=$3; shift 3
  { printf "Name: %s\nVersion: %s\nRelease: 1.el9\nSummary: %s, as the lab has it\nLicense: Apache-2.0\nAutoReqProv: no\n" "$name" "$version" "$name"
    [ "$arch" != noarch ] || echo "BuildArch: noarch"
    for header; do printf "%s\n" "$header"; done
    printf "%%description\n%s, as the lab has it.\n%%install\ncp -a /opt/build/%s/. %%{buildroot}/\n" "$name" "$name"
    cat "/opt/build/$name.scripts" 2>/dev/null || :
    printf "%%files\n"; cd "/opt/build/$name"; find . -type f -o -type l | sed "s/^[.]//; s,^/etc/,%config(noreplace) &,"; } >"/opt/build/$name.spec"
  rpmbuild -bb --quiet --define "_topdir /opt/build/top" --define "_rpmdir /opt/rpms" --define "__os_install_post %{nil}" \
    --define "_build_id_links none" --define "_binary_payload w1.gzdio" "/opt/build/$name.spec"
}
'

# PGDG's package of etcd has a file where Quorate writes its own.
sample='mkdir -p /opt/build/etcd/etc/etcd; echo ETCD_DATA_DIR=/var/lib/etcd/default.etcd >/opt/build/etcd/etc/etcd/etcd.conf'

# build_rpms HOST: packages for tests of the module: `lab-tool` in three versions, with a library, documentation and an older name.
build_rpms() {
  on "$1" bash -s <<SH
set -eu
$pack
for name in rocky-release lab-lib lab-doc lab-tool; do mkdir -p /opt/build/\$name/usr/share/lab; done
echo 9.4 >/opt/build/rocky-release/usr/share/lab/release
pack rocky-release 9.4 noarch 'Provides: system-release = 9.4' 'Provides: system-release(releasever) = 9' 'Provides: /bin/sh'
echo lib >/opt/build/lab-lib/usr/share/lab/lib; echo doc >/opt/build/lab-doc/usr/share/lab/doc
pack lab-lib 1.0 noarch; pack lab-doc 1.0 noarch
mkdir -p /opt/build/lab-broken/usr/share/lab; echo >/opt/build/lab-broken/usr/share/lab/broken; pack lab-broken 1.0 noarch 'Requires: what-nothing-has'
for version in 1.0 1.1 2.0; do
  echo \$version >/opt/build/lab-tool/usr/share/lab/tool
  pack lab-tool \$version noarch 'Requires: lab-lib' 'Recommends: lab-doc' 'Provides: old-lab-tool = '\$version
done
createrepo_c -q /opt/rpms
SH
}

# build_cluster_rpms HOST: etcd as one package, Patroni, PostgreSQL and vip-manager with the names and places of PGDG's, out of the
# programs that the host has from Debian's packages. Their units are as bare as those of the originals.
build_cluster_rpms() {
  on "$1" bash -s <<SH
set -eu
$pack
there() { for file; do mkdir -p "/opt/build/\$name\$(dirname "\$file")"; cp -a "\$file" "/opt/build/\$name\$file"; done; }
release=\$(/usr/bin/etcd --version | sed -n 's/^etcd Version: //p')
name=etcd; there /usr/bin/etcd /usr/bin/etcdctl; mkdir -p /opt/build/etcd/usr/lib/systemd/system
cat >/opt/build/etcd/usr/lib/systemd/system/etcd.service <<U
[Service]
Type=notify
User=etcd
EnvironmentFile=-/etc/etcd/etcd.conf
ExecStart=/usr/bin/etcd
U
$sample
cat >/opt/build/etcd.scripts <<S
%pre
getent passwd etcd >/dev/null || useradd --system --home-dir /var/lib/etcd --shell /sbin/nologin etcd
S
pack etcd "\$release" x86_64

major=\$(ls /usr/lib/postgresql | sort -n | tail -1)
server=postgresql\$major-server; name=\$server; mkdir -p /opt/build/\$name/usr/pgsql-\$major/bin
for program in /usr/lib/postgresql/\$major/bin/*; do ln -sf "../..\${program#/usr}" "/opt/build/\$name/usr/pgsql-\$major/bin/"; done
cat >/opt/build/\$name.scripts <<S
%pre
getent passwd postgres >/dev/null || useradd --system --home-dir /var/lib/pgsql --shell /bin/bash postgres
install -d -o postgres -g postgres -m 0700 /var/lib/pgsql
S
pack \$server \$major.1 x86_64

name=patroni; there /usr/bin/patroni /usr/bin/patronictl /usr/lib/python3/dist-packages/patroni*; mkdir -p /opt/build/patroni/usr/lib/systemd/system
find /opt/build/patroni -name __pycache__ -prune -exec rm -r {} +
cat >/opt/build/patroni/usr/lib/systemd/system/patroni.service <<U
[Unit]
Description=Patroni
After=network.target
[Service]
Type=simple
User=postgres
Group=postgres
ExecStart=/usr/bin/patroni /etc/patroni/patroni.yml
ExecReload=/bin/kill -s HUP \\\$MAINPID
KillMode=process
TimeoutSec=30
Restart=no
[Install]
WantedBy=multi-user.target
U
pack patroni 3.0.2 x86_64
mkdir -p /opt/build/patroni-etcd/usr/share/patroni; echo >/opt/build/patroni-etcd/usr/share/patroni/etcd; pack patroni-etcd 3.0.2 noarch 'Requires: patroni'
name=vip-manager; there /usr/bin/vip-manager; pack vip-manager 3.0.0 x86_64
createrepo_c -q /opt/rpms
SH
}

# newer_etcd_rpm FOLDER HOST: the programs below FOLDER as a package of etcd in the current folder; the host has forgotten dpkg by now.
newer_etcd_rpm() {
  on "$2" 'rm -rf /opt/build/etcd; mkdir -p /opt/build/etcd/usr/bin; cat >/opt/build/etcd/usr/bin/etcd; chmod 755 /opt/build/etcd/usr/bin/etcd' <"$1/usr/bin/etcd" &&
    on "$2" 'cat >/opt/build/etcd/usr/bin/etcdctl; chmod 755 /opt/build/etcd/usr/bin/etcdctl' <"$1/usr/bin/etcdctl" && on "$2" bash -s <<SH
set -eu
$pack
$sample
pack etcd "\$(/opt/build/etcd/usr/bin/etcd --version | sed -n 's/^etcd Version: //p')" x86_64
SH
  local file; file=$(on "$2" 'ls -t /opt/rpms/x86_64/etcd-3*.rpm | head -n 1') && on "$2" cat "$file" >"${file##*/}" && on "$2" rm "$file" && echo "${file##*/}"
}

# red_hat FOLDER HOST…: Debian's packages of dnf and rpm are in FOLDER. The first host builds what all get.
red_hat() {
  local folder=$1 host; shift
  local jobs=() job
  for host; do
    tar -C "$folder" -cf - . | on "$host" 'mkdir -p /opt/debs && tar -C /opt/debs -xf - && dpkg -i /opt/debs/*.deb >/opt/dpkg.out 2>&1 || { cat /opt/dpkg.out; exit 1; }; rm -r /opt/debs' &
    jobs+=($!)
  done
  for job in "${jobs[@]}"; do wait "$job" || return 1; done
  build_rpms "$1" && build_cluster_rpms "$1" || return 1
  on "$1" tar -C /opt/rpms -cf - . >"$work/rpms.tar"
  for host; do
    on "$host" 'mkdir -p /opt/rpms && tar -C /opt/rpms -xf -' <"$work/rpms.tar" || return 1
    on "$host" bash -s <<'SH' || return 1
set -eu
# PostgreSQL's own files stay, since the package that is built here only leads to them
for package in etcd-server etcd-client patroni vip-manager2; do ! dpkg -s $package >/dev/null 2>&1 || dpkg --purge --force-depends $package >/dev/null 2>&1; done
rm -rf /etc/postgresql-common /etc/patroni /var/lib/etcd /opt/build; ! id etcd >/dev/null 2>&1 || userdel etcd 2>/dev/null
mkdir -p /opt/debian /etc/yum.repos.d /etc/rpm
for program in /usr/bin/apt* /usr/bin/dpkg*; do mv "$program" /opt/debian/; done
mv /etc/apt /opt/debian/settings; rm -rf /var/cache/apt /etc/debian_version
cat >/usr/lib/os-release <<O
NAME="Rocky Linux"
VERSION="9.4 (Blue Onyx)"
ID="rocky"
ID_LIKE="rhel centos fedora"
VERSION_ID="9.4"
PLATFORM_ID="platform:el9"
PRETTY_NAME="Rocky Linux 9.4 (Blue Onyx)"
O
[ -e /etc/os-release ] || ln -s ../usr/lib/os-release /etc/os-release
echo 'Rocky Linux release 9.4 (Blue Onyx)' >/etc/redhat-release
echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros; mkdir -p /var/lib/rpm; rpm --initdb
printf '[main]\ngpgcheck=1\ninstallonly_limit=3\nclean_requirements_on_remove=True\nbest=True\nskip_if_unavailable=False\n' >/etc/dnf/dnf.conf
printf '[lab]\nname=Packages of the lab\nbaseurl=file:///opt/rpms\ngpgcheck=0\nenabled=1\n[off]\nname=Disabled\nbaseurl=file:///opt/rpms\ngpgcheck=0\nenabled=0\n' >/etc/yum.repos.d/lab.repo
echo 'Defaults secure_path="/sbin:/bin:/usr/sbin:/usr/bin"' >/etc/sudoers.d/redhat
dnf -q -y install rocky-release >/dev/null 2>&1
SH
  done
}
