// SPDX-License-Identifier: Apache-2.0
// examples/cmake/particles.cc -- each rank publishes its particles, and reads those of all ranks.
//
//   c++ -std=c++17 particles.cc $(pkg-config --cflags --libs obj) -o particles
//   mpirun -n 4 objrun ./particles
#include <obj/obj.hh>

#include <cstdlib>
#include <exception>
#include <iostream>
#include <string>
#include <vector>

namespace {

constexpr size_t kParticlesPerRank = 100'000;

struct Particle {
  float x, y, z;
  float mass;
};

// objrun says which rank this is, so the example needs no MPI library.
int number_in(const char* variable, int otherwise) {
  const char* const text = std::getenv(variable);
  return text == nullptr ? otherwise : std::stoi(text);
}

std::string name_of(int rank) { return "particles/" + std::to_string(rank); }

// Fills the array in the store's memory. An exception before the seal would abort the draft.
void publish(const obj::Client& store, int rank) {
  obj::Draft<Particle> draft = store.create<Particle>(name_of(rank), kParticlesPerRank);
  for (Particle& particle : draft) particle = {0, 0, 0, static_cast<float>(rank + 1)};
  draft.seal();
}

// The get waits for the other ranks' seals. Each view unpins its object when it ends.
double total_mass(const obj::Client& store, int ranks) {
  std::vector<obj::Id> ids;
  for (int rank = 0; rank < ranks; rank++) ids.emplace_back(name_of(rank));
  double mass = 0;
  for (const obj::View<Particle>& view : store.get_many<Particle>(ids)) {
    for (const Particle& particle : view) mass += particle.mass;
  }
  return mass;
}

}  // namespace

int main() try {
  const int rank = number_in("OBJRUN_RANK", 0);
  const int ranks = number_in("OBJRUN_RANKS", 1);
  const obj::Client store;
  publish(store, rank);
  const double mass = total_mass(store, ranks);
  if (rank == 0) std::cout << "particles: " << ranks << " ranks have a mass of " << mass << "\n";
  return mass == kParticlesPerRank * 0.5 * ranks * (ranks + 1) ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << "particles: " << error.what() << "\n";
  return 1;
}
