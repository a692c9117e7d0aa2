# The conda environment in which the library, the demo and the quick tests build without a package
# of the system. See "Other distributions, or no root" in docs/library/README.md.
name: libraft
channels: [conda-forge, nodefaults]
dependencies:
  - gxx 16.*
  - binutils
  - cmake >=3.25
  - make
  - ninja
  - pkg-config
  - libboost-devel 1.91.*
  - rocksdb 11.8.*
  - zlib  # RocksDB's CMake package looks for it.
  - openssl
  - jemalloc >=5.3  # Only kvserver uses it.
  - curl
  - catch2 3.*
  - python >=3.11
