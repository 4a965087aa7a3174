# SPDX-License-Identifier: Apache-2.0
libcurl = dependency('libcurl')
pugixml = dependency('pugixml')

# By itself, so that a directory can reach etcd without the rest.
curl_transport_lib = static_library('curl_transport', 'curl_transport.cc',
  dependencies: [base_dep, libcurl])
curl_transport_dep = declare_dependency(link_with: curl_transport_lib, dependencies: [base_dep, libcurl])

spill_s3_lib = static_library('spill_s3',
  'aws_settings.cc',
  'background_transport.cc',
  'documents.cc',
  'key_name.cc',
  'pack_format.cc',
  's3_client.cc',
  's3_inventory.cc',
  's3_lock.cc',
  's3_reader.cc',
  's3_remover.cc',
  's3_request.cc',
  's3_spill.cc',
  's3_writer.cc',
  'signature.cc',
  'stored_keys.cc',
  'trouble.cc',
  'url.cc',
  dependencies: [spill_dep, libcrypto, curl_transport_dep, pugixml])
spill_s3_dep = declare_dependency(link_with: spill_s3_lib,
  dependencies: [spill_dep, libcrypto, curl_transport_dep])
