// Measures go-events with the work of ../src/watch/measure.rs. The queue is that of SwarmKit's watches, rebuilt from its parts.

package main

import (
	"sync"

	events "github.com/docker/go-events"
)

// Changed is the published event.
type Changed struct {
	ID     int
	Object *string
}

// Watcher consists of a filter, an unbounded buffer with a goroutine, and a channel.
type Watcher struct {
	sink    events.Sink
	channel *events.Channel
}

// Queue is a broadcaster, which passes every event to every watcher.
type Queue struct {
	broadcaster *events.Broadcaster
	watchers    []*Watcher
}

// The ID that is published.
const published = 0

var object = "object"

func newWatcher(id int) *Watcher {
	channel := events.NewChannel(0)
	matcher := events.MatcherFunc(func(event events.Event) bool {
		changed, ok := event.(*Changed)
		return ok && changed.ID == id
	})
	return &Watcher{events.NewFilter(events.NewQueue(channel), matcher), channel}
}

// newQueue returns a queue whose watchers want IDs that differ by step.
func newQueue(count, step int) *Queue {
	watchers, sinks := make([]*Watcher, count), make([]events.Sink, count)
	for i := range watchers {
		watchers[i] = newWatcher(published + i*step)
		sinks[i] = watchers[i].sink
	}
	return &Queue{events.NewBroadcaster(sinks...), watchers}
}

func (q *Queue) publish() { must(q.broadcaster.Write(&Changed{published, &object})) }

func (q *Queue) close() {
	for _, watcher := range q.watchers {
		must(watcher.channel.Close())
	}
	must(q.broadcaster.Close())
}

// repeat measures work, and then closes the queue.
func (q *Queue) repeat(work func()) float64 {
	defer q.close()
	batch := 16 + 10000/len(q.watchers)
	return turn(func() {}, func() int {
		for i := 0; i < batch; i++ {
			work()
		}
		return batch
	})
}

func memory(count int) float64 {
	before := residentBytes()
	queue := newQueue(count, 1)
	defer queue.close()
	return (residentBytes() - before) / float64(count)
}

func one(count int) float64 {
	queue := newQueue(count, 1)
	return queue.repeat(func() {
		queue.publish()
		<-queue.watchers[0].channel.C
	})
}

func all(count int) float64 {
	queue := newQueue(count, 0)
	return queue.repeat(func() {
		queue.publish()
		for _, watcher := range queue.watchers {
			<-watcher.channel.C
		}
	})
}

func tasks(count int) float64 {
	queue := newQueue(count, 0)
	var missing sync.WaitGroup
	for _, watcher := range queue.watchers {
		go func(watcher *Watcher) {
			for {
				select {
				case <-watcher.channel.C:
					missing.Done()
				case <-watcher.channel.Done():
					return
				}
			}
		}(watcher)
	}
	return queue.repeat(func() {
		missing.Add(count)
		queue.publish()
		missing.Wait()
	})
}

// subscribe ends each watch as SwarmKit's cancel function does.
func subscribe(count int) float64 {
	queue := newQueue(count, 1)
	return queue.repeat(func() {
		watcher := newWatcher(published)
		must(queue.broadcaster.Add(watcher.sink))
		must(queue.broadcaster.Remove(watcher.sink))
		must(watcher.channel.Close())
		must(watcher.sink.Close())
	})
}

func serveEvents() {
	serve(map[string]func(int) float64{"memory": memory, "one": one, "all": all, "tasks": tasks, "subscribe": subscribe})
}
