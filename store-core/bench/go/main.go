// The worker for go-memdb and go-events. This file answers requests and measures time, as ../src/worker.rs and ../src/clock.rs do.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"strings"
	"syscall"
	"time"
)

const turnTime = 150 * time.Millisecond

// processorTime says whether the clock is the processor time of the process instead of the wall clock.
var processorTime = os.Args[len(os.Args)-1] == "--processor-time"

var started = time.Now()

// must ends the process on an error.
func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// serve answers requests until the input ends.
func serve(measurements map[string]func(number int) float64) {
	for requests := bufio.NewScanner(os.Stdin); requests.Scan(); {
		name, number := "", 0
		_, err := fmt.Sscan(requests.Text(), &name, &number)
		must(err)
		fmt.Println(measurements[name](number))
	}
}

func now() time.Duration {
	if !processorTime {
		return time.Since(started)
	}
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// timed returns how long work takes.
func timed(work func()) time.Duration {
	begin := now()
	work()
	return now() - begin
}

// microseconds returns the time for each unit.
func microseconds(took time.Duration, units int) float64 {
	return took.Seconds() * 1e6 / float64(units)
}

// turn repeats work for one turn, and returns the microseconds for each unit. work returns its number of units; prepare is not timed.
func turn(prepare func(), work func() int) float64 {
	units, took := 0, time.Duration(0)
	for took < turnTime {
		prepare()
		took += timed(func() { units += work() })
	}
	return microseconds(took, units)
}

// residentBytes collects the garbage, and returns the resident memory of the process without its code.
func residentBytes() float64 {
	debug.FreeOSMemory()
	status, err := os.ReadFile("/proc/self/status")
	must(err)
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	kilobytes := 0.0
	_, err = fmt.Sscan(rest, &kilobytes)
	must(err)
	return kilobytes * 1024
}

func main() {
	map[string]func(){"go-memdb": serveMemDB, "go-events": serveEvents}[os.Args[2]]()
}
