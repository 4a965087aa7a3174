# SPDX-License-Identifier: Apache-2.0
# Run: ci/site
site_name: objd
site_dir: build/site
use_directory_urls: false
hooks: [ci/manual/hooks.py]
extra_css: [ci/manual/site.css]
theme:
  name: material
  font: false  # fonts would come from another host
  features: [navigation.tabs, navigation.sections]
plugins:
  - search:
      separator: '[\s\-,.:;()\[\]=*/"]+'

# Each page under docs/ or at the top of the tree must be here, by its path in the tree.
nav:
  - Home:
      - objd: README.md
      - All pages: docs/README.md
      - Changelog: CHANGELOG.md
      - Security: SECURITY.md
  - Guides:
      - First steps: docs/guide/first_steps.md
      - Python: docs/guide/python.md
      - MPI and Slurm: docs/guide/mpi.md
      - Streams: docs/guide/streams.md
      - C++, Fortran and CMake: docs/guide/languages.md
      - Training: docs/guide/training.md
      - Trainers: docs/guide/trainers.md
      - vLLM: docs/guide/vllm.md
      - Serving: docs/guide/serving.md
      - Files: docs/guide/files.md
      - Disks and S3: docs/guide/storage.md
      - Which way a read takes: docs/guide/read_paths.md
      - Administrators: docs/guide/admin.md
      - Kubernetes: docs/guide/kubernetes.md
      - Upgrading: docs/upgrading.md
      - Lifetimes: docs/lifetimes.md
      - Limits: docs/limits.md
      - Deployment: docs/deployment.md
      - Performance: docs/performance.md
  - Reference:
      - libobj(3): docs/man/libobj.3.scd
      - C++ reference: docs/reference/cpp.md
      - Fortran reference: docs/reference/fortran.md
      - Python reference: docs/reference/python.md
      - Training reference: docs/reference/training.md
      - Serving reference: docs/reference/serving.md
      - vLLM reference: docs/reference/vllm.md
      - objctl(1): docs/man/objctl.1.scd
      - objd(8): docs/man/objd.8.scd
      - objd.conf(5): docs/man/objd.conf.5.scd
      - objdir(8): docs/man/objdir.8.scd
      - objrun(1): docs/man/objrun.1.scd
      - objbench(1): docs/man/objbench.1.scd
  - Internals:
      - Architecture: docs/architecture.md
      - General:
          - Glossary: docs/internals/glossary.md
          - Dependencies: docs/internals/dependencies.md
          - Versions: docs/internals/versions.md
          - Figures and aims: docs/internals/figures.md
      - One node:
          - Memory: docs/internals/memory.md
          - Control segment and pin protocol: docs/internals/pin_protocol.md
          - Session protocol: docs/internals/session_protocol.md
          - Threads: docs/internals/threads.md
          - Restarts: docs/internals/restart.md
      - Cluster:
          - Directory: docs/internals/directory.md
          - Leader and members: docs/internals/leader.md
          - Writes, scopes and owners: docs/internals/writes.md
          - Replicas, moves and losses: docs/internals/replicas.md
          - Listings, gaps and folders: docs/internals/folders.md
          - Decision stores and the journal: docs/internals/decision_stores.md
      - Remote reads:
          - Pulls, broadcasts, tickets and byte ranges: docs/internals/reads.md
          - Direct reads: docs/internals/direct.md
          - Hints: docs/internals/hints.md
          - Registered buffers: docs/internals/buffers.md
      - Jobs:
          - objrun: docs/internals/objrun.md
      - Streams:
          - Runs, steps and cursors: docs/internals/streams.md
      - Transports:
          - Verbs: docs/internals/verbs.md
          - Verbs without hardware: docs/internals/rxe.md
          - Messages over RDMA: docs/internals/lanes.md
          - UCX: docs/internals/ucx.md
          - The gate: docs/internals/gate.md
          - Daemons on one host: docs/internals/same_host.md
      - Storage:
          - Spilling, restoring and the fallback file: docs/internals/spill.md
          - Formats on disk and in buckets: docs/internals/spill_format.md
  - Contributing:
      - Contributing: CONTRIBUTING.md
      - Hacking: HACKING.md
