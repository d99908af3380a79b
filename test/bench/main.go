// Command bench makes the measurements in test/bench/results. README.md has the methods.
//
//	go run ./test/bench [FLAG...] PART[:SUBJECT,...]...
//
// Each subject of a part has a raw file, from which the pages and the figures of the project's README are written. So a measurement can be
// divided, and an interrupted one keeps what it has. Without a part it only writes the pages.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"convoy/internal/system/failpoint"
)

// A part is one table.
type part struct {
	name     string
	page     string // "" for a study, whose table is printed and not stored
	subjects []string
	measure  func(ctx context.Context, m *machine, subject string) ([]row, error)
	// combine, if not nil, makes the rows of a stored table from the rows of all its subjects.
	combine func([]row) []row
	columns []column
}

// The pages in test/bench/results.
const speedPage, networksPage, accuracyPage, effortPage, clustersPage = "speed", "networks", "accuracy", "effort", "clusters"

func parts() []part {
	return []part{
		mnistPart(), fineTuningPart(), effortPart(), otherSetsPart(), muonPart(),
		stepsPart(), mixedStepsPart(), inferencePart(), int16InferencePart(), int16AnswersPart(), twoCoresPart(), manyCoresPart(), firstRunPart(),
		drawnNetworksPart(),
		recoveryPart(), ddpPart(), replicasPart(), keysPart(), simulationPart(), wholeJobPart(),
		roundingPart(), gradientsPart(), accuracyPart(), mixedAccuracyPart(), roundsPart(), phasesPart(), unequalPart(), historiesPart(), gpuStepsPart(),
	}
}

func main() {
	var m machine
	flag.IntVar(&m.turns, "turns", 3, "how often each figure is measured")
	flag.BoolVar(&m.disturbed, "disturbed", false, "accept figures although other processes use the cores")
	flag.StringVar(&m.photos, "photos", "", "for the parts that need photos: a folder with train/CLASS/FILE and test/CLASS/FILE")
	flag.StringVar(&m.sets, "sets", "", "for effort and muon: the folder with their data sets")
	flag.StringVar(&m.runs, "runs", "", "for rounds: folders of ResNet-20's runs with commas between them, the synchronous one first")
	flag.StringVar(&m.programs, "programs", built, "for studies: the folder with the programs coordinator and worker")
	flag.Var(&m.given, "speed", "for phases: a photo's `times` of forward pass and training, such as 12.4ms:36.8ms (default 10ms:30.7ms)")
	flag.StringVar(&m.seeds, "seeds", "", "for unequal and histories: the clusters, such as 7 or 1-4,9 (default 1-30 and 1-10)")
	flag.IntVar(&m.parallel, "parallel", 6, "for unequal and histories: how many clusters run at the same time")
	flag.StringVar(&m.device, "device", "gpu", "for gpu-steps: Convoy's device, which must be the GPU that PyTorch uses")
	flag.Parse()
	coordinator, worker = programsIn(m.programs)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, m, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, m machine, args []string) error {
	const results folder = "test/bench/results"
	chosen, err := choose(args)
	if err != nil {
		return err
	}
	if _, err := os.Stat(coordinator); err != nil && len(chosen) > 0 || m.turns < 1 {
		return fmt.Errorf("want at least one turn, and the programs in %s: run `make build` at the top of the repository", m.programs)
	}
	isStored := func(p part) bool { return p.page != "" }
	if i := slices.IndexFunc(chosen, isStored); i >= 0 && (m.programs != built || m.given != failpoint.Speed{}) {
		return fmt.Errorf("the table of %s is stored as a measurement of this commit: leave out --programs and --speed", chosen[i].name)
	}
	needsAllData := slices.Contains(args, everything) || slices.Contains(args, readmeAlias)
	if needsAllData && m.photos == "" {
		return errNoPhotos
	}
	if needsAllData && m.sets == "" {
		return errNoSets
	}
	for _, p := range chosen {
		began := time.Now()
		err = errors.Join(err, m.measurePart(ctx, p, results))
		if ctx.Err() != nil {
			break
		}
		progress("%s took %v", p.name, time.Since(began).Round(time.Second))
	}
	return errors.Join(err, results.writePages(), results.writeEffortPlot(), results.writeWholeJobPlot(), results.writeReadme())
}

var errNoPhotos = errors.New("name a folder with train/CLASS/FILE and test/CLASS/FILE: `make bench PHOTOS=FOLDER`, or --photos")

// measurePart stores each subject of a part, or prints a study's table. A subject that fails keeps
// its earlier file, and the others continue.
func (m *machine) measurePart(ctx context.Context, p part, results folder) (failed error) {
	var study []row
	for _, subject := range p.subjects {
		m.others = nil
		rows, err := p.measure(ctx, m, subject)
		if err != nil {
			progress("%s:%s failed: %v", p.name, subject, err)
			failed = errors.Join(failed, fmt.Errorf("%s:%s: %w", p.name, subject, err))
		}
		if p.page == "" {
			study = append(study, rows...)
		} else if err == nil {
			failed = errors.Join(failed, results.write(p, subject, record{m.origin(), rows}))
		}
		if ctx.Err() != nil {
			break
		}
	}
	if len(study) > 0 {
		fmt.Printf("%s, measured %s:\n\n%s\n", p.name, m.origin(), markdown(p.columns, study))
	}
	return failed
}

const (
	// everything stands for all parts that have a page.
	everything = "all"
	// readmeAlias stands for the parts whose figures the project's README shows.
	readmeAlias = "readme"
)

// choose returns the parts that args name, each with the subjects named behind it, or with all.
func choose(args []string) (chosen []part, err error) {
	all, names := parts(), []string(nil)
	for _, p := range all {
		names = append(names, p.name)
	}
	for _, arg := range args {
		if arg == everything {
			chosen = append(chosen, slices.DeleteFunc(parts(), func(p part) bool { return p.page == "" })...)
			continue
		}
		if arg == readmeAlias {
			chosen = append(chosen, readmeParts()...)
			continue
		}
		name, list, some := strings.Cut(arg, ":")
		i := slices.Index(names, name)
		if i < 0 {
			return nil, fmt.Errorf("no part %q: want %s, %s, %s", name, everything, readmeAlias, strings.Join(names, ", "))
		}
		p := all[i]
		if some {
			p.subjects = strings.Split(list, ",")
		}
		for _, subject := range p.subjects {
			if !slices.Contains(all[i].subjects, subject) {
				return nil, fmt.Errorf("%s has no subject %q: want %s", name, subject, strings.Join(all[i].subjects, ", "))
			}
		}
		chosen = append(chosen, p)
	}
	return chosen, nil
}

func progress(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
