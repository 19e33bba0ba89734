// Measures go-memdb with the objects and the work of ../src/transactions/measure.rs.

package main

import (
	"fmt"
	"log"
	"sort"
	"strconv"
	"sync"
	"time"

	memdb "github.com/hashicorp/go-memdb"
)

const (
	insertsInATransaction, updatesInABatch, getsInABatch = 1000, 20, 10000
	updatesPrepared                                      = 64000
	groups, nodes                                        = 1000, 499
)

// Thing is the object.
type Thing struct{ ID, Name, Group, Node, Note string }

var (
	db      *memdb.MemDB
	objects int
	drawn   uint64
)

func mix(number uint64) uint64 {
	z := (number + 1) * 0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func draw() int {
	drawn++
	return int(mix(^drawn) >> 33)
}

func id(number int) string {
	id := make([]byte, 0, 25)
	for place := 0; place < 25; place++ {
		id = strconv.AppendUint(id, mix(uint64(number*25+place))%36, 36)
	}
	return string(id)
}

func group(number int) string { return fmt.Sprint("group-", number%groups) }
func node(number int) string  { return fmt.Sprint("node-", number%nodes) }
func note(number int) string  { return fmt.Sprint("changed ", number) }

func setNote(thing *Thing, note string) { thing.Note = note }
func setNode(thing *Thing, node string) { thing.Node = node }

func first(txn *memdb.Txn, id string) *Thing {
	found, err := txn.First("thing", "id", id)
	must(err)
	return found.(*Thing)
}

func change(id, value string, set func(*Thing, string)) {
	txn := db.Txn(true)
	thing := *first(txn, id)
	set(&thing, value)
	must(txn.Insert("thing", &thing))
	txn.Commit()
}

func insert(count int) float64 {
	took := time.Duration(0)
	for end := objects + count; objects < end; {
		things := make([]*Thing, insertsInATransaction)
		for i := range things {
			things[i] = &Thing{id(objects), fmt.Sprint("object-", objects), group(objects), node(objects), "as it was created"}
			objects++
		}
		took += timed(func() {
			txn := db.Txn(true)
			for _, thing := range things {
				must(txn.Insert("thing", thing))
			}
			txn.Commit()
		})
	}
	return microseconds(took, count)
}

func get(threads int) float64 {
	ids := make([]string, threads*getsInABatch)
	each := turn(func() {
		for i := range ids {
			ids[i] = id(draw() % objects)
		}
	}, func() int {
		var running sync.WaitGroup
		for thread := 0; thread < threads; thread++ {
			own := ids[thread*getsInABatch:][:getsInABatch]
			running.Add(1)
			go func() {
				defer running.Done()
				for _, id := range own {
					if first(db.Txn(false), id).Note == "" {
						log.Fatal("an object has no note")
					}
				}
			}()
		}
		running.Wait()
		return len(ids)
	})
	if processorTime {
		return each / float64(threads)
	}
	return each
}

func scan(int) float64 {
	var names [10]string
	return turn(func() {
		for i := range names {
			names[i] = group(draw())
		}
	}, func() (rows int) {
		for _, name := range names {
			found, err := db.Txn(false).Get("thing", "group", name)
			must(err)
			for thing := found.Next(); thing != nil; thing = found.Next() {
				if thing.(*Thing).Note != "" {
					rows++
				}
			}
		}
		if rows != len(names)*objects/groups {
			log.Fatal("a scan has found the wrong objects")
		}
		return rows
	})
}

// write lets each writer update objects of its own for one turn. It returns the time of each update, and that of the turn.
func write(writers int, value func(int) string, set func(*Thing, string)) (times []time.Duration, took time.Duration) {
	lists := make([][][2]string, writers)
	for i := 0; i < updatesPrepared; i++ {
		number := draw() % objects
		lists[number%writers] = append(lists[number%writers], [2]string{id(number), value(draw())})
	}
	results := make(chan []time.Duration)
	took = timed(func() {
		end := time.Now().Add(turnTime)
		for _, list := range lists {
			go func(list [][2]string) {
				var own []time.Duration
				for len(own)%updatesInABatch != 0 || time.Now().Before(end) {
					next := list[len(own)%len(list)]
					own = append(own, timed(func() { change(next[0], next[1], set) }))
				}
				results <- own
			}(list)
		}
		for range lists {
			times = append(times, <-results...)
		}
	})
	return times, took
}

func update(writers int, value func(int) string, set func(*Thing, string)) float64 {
	times, took := write(writers, value, set)
	return microseconds(took, len(times))
}

func tail(writers int) float64 {
	times, _ := write(writers, note, setNote)
	sort.Slice(times, func(a, b int) bool { return times[a] < times[b] })
	return microseconds(times[len(times)*999/1000], 1)
}

func serveMemDB() {
	indexes := map[string]*memdb.IndexSchema{}
	for name, field := range map[string]string{"id": "ID", "name": "Name", "group": "Group", "node": "Node"} {
		unique := name == "id" || name == "name"
		indexes[name] = &memdb.IndexSchema{Name: name, Unique: unique, Indexer: &memdb.StringFieldIndex{Field: field}}
	}
	var err error
	db, err = memdb.NewMemDB(&memdb.DBSchema{Tables: map[string]*memdb.TableSchema{"thing": {Name: "thing", Indexes: indexes}}})
	must(err)
	serve(map[string]func(int) float64{
		"memory": func(int) float64 { return residentBytes() },
		"insert": insert,
		"get":    get,
		"scan":   scan,
		"update": func(writers int) float64 { return update(writers, note, setNote) },
		"move":   func(writers int) float64 { return update(writers, node, setNode) },
		"tail":   tail,
	})
}
