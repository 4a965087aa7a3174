# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: objd
description: A distributed object store in the memory of a cluster's nodes
version: 0.6.0
appVersion: 0.6.0
# The NetworkPolicy names a range of ports.
kubeVersion: ">=1.25.0-0"
