// Command links measures clusters over limited network links, and writes the tables and pictures
// of docs/scaling.md, which has the method. `make scaling` runs it.
//
// Each series has a raw file. The page shows all raw files, so series can be measured one at a time.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"convoy/bench/report"
	"convoy/bench/scaling"
)

// A series is some calls of `coordinator bench scaling`.
type series struct {
	part, subject string
	calls         []string // arguments after common
}

func (s series) name() string { return s.part + "-" + s.subject }

const (
	common    = "bench scaling -o json --mode weak --replicas 3 --seconds 3 "
	computing = "--link 1gbit --workers 1,2 --micro-batches 2 "
	// The sleep outlasts the delay of a job's status, so counters are read between two steps' traffic.
	sleeping  = "--batch 32 --simulate-compute 250ms "
	byLeader  = sleeping + "--model lenet-relu --workers 4 "
	byWorkers = sleeping + "--model nin --workers 8 "
)

var all = []series{
	{"real", "lenet-relu", []string{computing + "--model lenet-relu --batch 256"}},
	{"real", "nin", []string{computing + "--model nin --batch 16"}},
	{"real", "alexnet", []string{computing + "--model alexnet --batch 16"}},
	{"real", "vgg11", []string{computing + "--model vgg11 --batch 4"}},
	{"simulated", "lenet-relu", []string{sleeping + "--link 1gbit --model lenet-relu --workers 1,2,4,8,16,32"}},
	{"simulated", "nin", []string{sleeping + "--link 1gbit --model nin --workers 1,2,4,8,16,32"}},
	{"simulated", "alexnet", []string{sleeping + "--link 1gbit --model alexnet --workers 1,2,4,8"}},
	{"simulated", "vgg11", []string{sleeping + "--link 1gbit --model vgg11 --workers 1,2,4"}},
	{"bytes", "10mbit", []string{sleeping + "--link 10mbit --model lenet-relu --workers 4,8"}},
	{"bytes", "100mbit", []string{byLeader + "--link 100mbit", byWorkers + "--link 100mbit"}},
	{"bytes", "10gbit", []string{byLeader + "--link 10gbit", byWorkers + "--link 10gbit"}},
	{"bytes", "loss", []string{byLeader + "--link 1gbit --loss 1", byWorkers + "--link 1gbit --loss 1"}},
}

// raw is the file of a series.
type raw struct {
	Origin  report.Origin    `json:"origin"`
	Others  []float64        `json:"others"` // cores that other processes used during each call
	Results []scaling.Result `json:"results"`
}

type settings struct {
	coordinator, page, raw string
	hostSpeed              float64
}

func main() { report.Main("links", run) }

func run(ctx context.Context) error {
	var s settings
	only := flag.String("only", "", "parts or series to measure, such as real,simulated-nin, or none (default all)")
	flag.StringVar(&s.coordinator, "coordinator", "bin/coordinator", "the program coordinator, with worker beside it")
	flag.StringVar(&s.page, "page", "docs/scaling.md", "page for the tables; pictures go beside it")
	flag.StringVar(&s.raw, "raw", "bench/results/scaling", "folder of the raw files")
	flag.Float64Var(&s.hostSpeed, "host-speed", 1, "factor on the images/s and FLOP/s of the model's hosts")
	flag.Parse()
	if flag.NArg() > 0 || !(s.hostSpeed >= 0.001 && s.hostSpeed <= 1000) {
		return errors.New("want only flags, and a host speed of 0.001 to 1000; see --help")
	}
	chosen, err := choose(strings.Fields(strings.ReplaceAll(*only, ",", " ")))
	if err != nil {
		return err
	}
	var errs []error
	for _, c := range chosen {
		// A series that fails keeps its earlier file, and the others continue.
		if err := s.measure(ctx, c); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", c.name(), err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(append(errs, s.writePage())...)
}

// choose returns the named series and those of the named parts, or all without names.
func choose(names []string) (chosen []series, err error) {
	known := []string{"none"}
	for _, s := range all {
		if !slices.Contains(known, s.part) {
			known = append(known, s.part)
		}
		known = append(known, s.name())
		if len(names) == 0 || slices.Contains(names, s.part) || slices.Contains(names, s.name()) {
			chosen = append(chosen, s)
		}
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("no series %q: want %s", name, strings.Join(known, ", "))
		}
	}
	return chosen, nil
}

func (s settings) measure(ctx context.Context, c series) error {
	if err := os.MkdirAll(s.raw, 0o755); err != nil {
		return err
	}
	// A disturbed call is not repeated: the kernel's work for the links can count as that of others.
	machine := report.Machine{Threads: runtime.NumCPU(), Disturbed: true}
	file := raw{Origin: report.NewOrigin("make scaling PARTS=" + c.name())}
	file.Origin.Torch = "–"
	for _, call := range c.calls {
		line, begin := common+call, time.Now()
		report.Progress("%s: %s %s", c.name(), s.coordinator, line)
		r, others, err := report.One[scaling.Result](ctx, machine, append([]string{s.coordinator}, strings.Fields(line)...)...)
		if err != nil {
			return err
		}
		report.Progress("%.0f s; others used %.2f cores", time.Since(begin).Seconds(), others)
		file.Results, file.Others = append(file.Results, r), append(file.Others, others)
	}
	return report.WriteRaw(s.path(c), file)
}

func (s settings) path(c series) string { return filepath.Join(s.raw, c.name()+".json") }
