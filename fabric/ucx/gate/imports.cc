// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/gate/imports.hh"

#include <link.h>
#include <sys/auxv.h>
#include <sys/mman.h>

#include <cstdint>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/check.hh"

namespace obj::ucx {
namespace {

template <class Type>
Type* at(uintptr_t address) {
  return reinterpret_cast<Type*>(address);  // NOLINT(performance-no-int-to-ptr)
}

struct LoadedLibrary {
  uintptr_t base = 0;
  std::map<Elf64_Sxword, uintptr_t> dynamic{};
  uintptr_t relro_begin = 0;
  uintptr_t relro_end = 0;

  explicit LoadedLibrary(const dl_phdr_info& info) : base(info.dlpi_addr) {
    for (const Elf64_Phdr& header : std::span(info.dlpi_phdr, info.dlpi_phnum)) {
      if (header.p_type == PT_GNU_RELRO) {
        relro_begin = base + header.p_vaddr;
        relro_end = relro_begin + header.p_memsz;
      }
      if (header.p_type != PT_DYNAMIC) continue;
      for (auto* each = at<Elf64_Dyn>(base + header.p_vaddr); each->d_tag != DT_NULL; each++) {
        dynamic[each->d_tag] = each->d_un.d_val;
      }
    }
  }

  // Most loaders have added the base already.
  template <class Entry>
  const Entry* table(Elf64_Sxword tag) {
    return at<Entry>(dynamic[tag] < base ? base + dynamic[tag] : dynamic[tag]);
  }

  // The places that hold the address of a symbol, with its name.
  std::map<uintptr_t, std::string_view> slots() {
    std::map<uintptr_t, std::string_view> found;
    for (const auto& [tag, size] : {std::pair(DT_JMPREL, DT_PLTRELSZ), {DT_RELA, DT_RELASZ}}) {
      for (const auto& each :
           std::span(table<Elf64_Rela>(tag), dynamic[size] / sizeof(Elf64_Rela))) {
        const Elf64_Sym& symbol = table<Elf64_Sym>(DT_SYMTAB)[ELF64_R_SYM(each.r_info)];
        found[base + each.r_offset] = table<char>(DT_STRTAB) + symbol.st_name;
      }
    }
    return found;
  }

  void write(uintptr_t slot, void* function) const {
    const auto page_bytes = ::getauxval(AT_PAGESZ);  // the one that the loader has used
    const uintptr_t page = slot - (slot % page_bytes);
    const bool is_read_only = relro_begin <= slot && page + page_bytes <= relro_end;
    OBJ_CHECK(::mprotect(at<void>(page), page_bytes, PROT_READ | PROT_WRITE) == 0);
    *at<void*>(slot) = function;
    if (is_read_only) ::mprotect(at<void>(page), page_bytes, PROT_READ);
  }
};

std::vector<dl_phdr_info> loaded_objects() {
  std::vector<dl_phdr_info> objects;
  ::dl_iterate_phdr(
      [](dl_phdr_info* info, size_t /*size*/, void* list) {
        static_cast<std::vector<dl_phdr_info>*>(list)->push_back(*info);
        return 0;
      },
      &objects);
  return objects;
}

}  // namespace

bool redirect_imports(std::string_view library,
                      const std::map<std::string_view, void*>& functions) {
  for (const dl_phdr_info& object : loaded_objects()) {
    const std::string_view path = object.dlpi_name;
    if (!path.substr(path.rfind('/') + 1).starts_with(library)) continue;
    LoadedLibrary loaded(object);
    auto slots = loaded.slots();
    std::erase_if(slots, [&](const auto& each) { return !functions.contains(each.second); });
    std::set<std::string_view> names;
    for (const auto& [slot, name] : slots) names.insert(name);
    if (names.size() != functions.size()) continue;
    for (const auto& [slot, name] : slots) loaded.write(slot, functions.at(name));
    return true;
  }
  return false;
}

}  // namespace obj::ucx
