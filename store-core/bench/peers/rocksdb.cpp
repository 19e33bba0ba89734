// The worker of `cargo xtask bench durable` for RocksDB: the work of `src/durable/measure.rs`, in the directory that the argument names.
//
// A row is its joined fields, and each index entry is a key of its own. Writers never share an object, so they use plain batches, which are
// cheaper than transactions.

#include <rocksdb/db.h>
#include <rocksdb/version.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

constexpr size_t kUpdatesMin = 1000000;
constexpr size_t kStride = 7919;
constexpr size_t kBatch = 1000;
constexpr size_t kIdBytes = 25;
constexpr size_t kNoteBytes = 75;

double SecondsSince(Clock::time_point start) { return std::chrono::duration<double>(Clock::now() - start).count(); }

void Check(const rocksdb::Status& status) {
  if (!status.ok()) throw std::runtime_error(status.ToString());
}

// Returns characters in base 36 that look random.
std::string Text(uint64_t number, size_t bytes) {
  std::string text(bytes, '0');
  uint64_t state = (number + 1) * 0x9e3779b97f4a7c15;
  std::generate(text.begin(), text.end(), [&state] {
    state = (state ^ state >> 30) * 0xbf58476d1ce4e5b9;
    return "0123456789abcdefghijklmnopqrstuvwxyz"[(state >> 32) % 36];
  });
  return text;
}

// Opens it with a Bloom filter, and a cache of a gigabyte.
std::unique_ptr<rocksdb::DB> Open(const std::string& dir) {
  rocksdb::Options options;
  options.create_if_missing = true;
  options.OptimizeForPointLookup(1000);
#if ROCKSDB_MAJOR >= 10
  std::unique_ptr<rocksdb::DB> db;
#else
  rocksdb::DB* db = nullptr;
#endif
  Check(rocksdb::DB::Open(options, dir, &db));
  return std::unique_ptr<rocksdb::DB>(std::move(db));
}

rocksdb::WriteOptions Flushed() {
  rocksdb::WriteOptions options;
  options.sync = true;
  return options;
}

std::string Row(rocksdb::DB& db, const std::string& id) {
  std::string row;
  Check(db.Get(rocksdb::ReadOptions(), "r" + id, &row));
  return row;
}

void Load(rocksdb::DB& db, size_t objects) {
  for (size_t first = 0; first < objects; first += kBatch) {
    rocksdb::WriteBatch batch;
    for (size_t number = first; number < std::min(objects, first + kBatch); number++) {
      const std::string id = Text(number, kIdBytes), name = "object-" + std::to_string(number);
      const std::string group = "group-" + std::to_string(number % 1000), node = "node-" + std::to_string(number % 499);
      Check(batch.Put("u" + name, id));
      Check(batch.Put("g" + group + "/" + id, ""));
      Check(batch.Put("n" + node + "/" + id, ""));
      Check(batch.Put("r" + id, name + '\0' + group + '\0' + node + '\0' + Text(~number, kNoteBytes)));
    }
    Check(db.Write(Flushed(), &batch));
  }
}

// Returns the duration of each update in milliseconds.
std::vector<double> Update(rocksdb::DB& db, size_t objects, size_t writers, double seconds) {
  std::vector<double> times(std::max(objects, kUpdatesMin));
  std::atomic<size_t> next{0};
  const auto start = Clock::now();
  const auto write = [&] {
    size_t number = 0;
    while (SecondsSince(start) < seconds && (number = next++) < times.size()) {
      const std::string id = Text(number * kStride % objects, kIdBytes), note = Text(number + objects + writers, kNoteBytes);
      const auto began = Clock::now();
      std::string row = Row(db, id);
      Check(db.Put(Flushed(), "r" + id, row.replace(row.size() - kNoteBytes, kNoteBytes, note)));
      times[number] = SecondsSince(began) * 1e3;
    }
  };
  std::vector<std::thread> threads;
  while (threads.size() < writers) threads.emplace_back(write);
  for (auto& thread : threads) thread.join();
  times.resize(std::min(times.size(), next.load()));
  return times;
}

double Measure(const std::string& dir, const std::string& request, size_t objects) {
  static std::vector<double> times;
  const auto start = Clock::now();
  static const auto db = Open(dir);
  if (request == "load") {
    Load(*db, objects);
    return SecondsSince(start) * 1e6 / static_cast<double>(objects);
  }
  if (request == "one" || request == "many") {
    times = request == "one" ? Update(*db, objects, 1, 3) : Update(*db, objects, 64, 600);
    const double rate = static_cast<double>(times.size()) / SecondsSince(start);
    std::sort(times.begin(), times.end());
    return rate;
  }
  if (request == "updates") return static_cast<double>(times.size());
  if (request == "tail") return times.at(times.size() * 999 / 1000);
  if (request == "slowest") return times.at(times.size() - 1);
  if (request != "start") throw std::runtime_error("unknown measurement " + request);
  Row(*db, Text(objects - 1, kIdBytes));
  return SecondsSince(start) * 1e3;
}

}  // namespace

int main(int count, const char* const* arguments) {
  if (count != 2) {
    std::cerr << "give the directory as the only argument\n";
    return 2;
  }
  std::string request;
  size_t objects = 0;
  while (std::cin >> request >> objects) std::cout << Measure(arguments[1], request, objects) << std::endl;
}
