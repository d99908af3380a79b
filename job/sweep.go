package job

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// MaxTrials is the most trials that a sweep may have.
const MaxTrials = 1000

// maxSweepBytes bounds the job files and values of all trials, which travel in one request.
const maxSweepBytes = 8 << 20

// Sweep is a hyperparameter search: a set of jobs that differ in some keys, and the rule by
// which they are compared.
type Sweep struct {
	Name   string
	Metric string   // such as MetricAccuracy; see ChooseMetric
	Keys   []string // the keys that vary between trials
	Rungs  []Rung   // the rungs of successive halving; none if all trials run to their end
	Trials []Trial

	defaultMetric bool // the file names none
}

// Rung says that after Epochs epochs only the best Keep trials continue.
type Rung struct{ Epochs, Keep int }

// Trial is one job of a sweep.
type Trial struct {
	Values []string // a value for each of Sweep.Keys, as a line of YAML
	File   File
}

// ParseSweep reads a job file with a section sweep, and returns its checked trials. They depend
// only on the file and the overrides, which may also set keys such as sweep.trials.
func ParseSweep(src []byte, filename string, overrides ...string) (Sweep, error) {
	body, err := parseSource(src, filename)
	if err != nil {
		return Sweep{}, err
	}
	section, base, err := splitSweep(body, filename)
	if err != nil {
		return Sweep{}, err
	}
	for _, o := range overrides {
		if strings.HasPrefix(o, "sweep.") {
			err = section.override(o)
		} else {
			err = base.Set(o)
		}
		if err != nil {
			return Sweep{}, err
		}
	}
	if err := section.check(base); err != nil {
		return Sweep{}, err
	}
	return section.expand(base)
}

func isSweep(e *ast.MappingValueNode) bool { return scalar(e.Key) == "sweep" }

// splitSweep reads the section sweep, and the rest of the file as a job.
func splitSweep(body ast.Node, filename string) (*search, File, error) {
	base := unread(filename)
	entries, _ := entriesOf(body)
	i := slices.IndexFunc(entries, isSweep)
	if i < 0 {
		return nil, base, fmt.Errorf("%s has no section sweep: add one as in examples/sweep.yaml, or run it as one job with `coordinator job submit` or `coordinator train --job`", filename)
	}
	rest := slices.Concat(entries[:i], entries[i+1:])
	if again := slices.IndexFunc(rest, isSweep); again >= 0 {
		return nil, base, base.wrong(rest[again].Key, `key "sweep" is given twice: remove one`)
	}
	if err := base.read("", &ast.MappingNode{Values: rest}, body); err != nil {
		return nil, base, err
	}
	base.recognise()
	s := newSearch(sweepNode{filename, entries[i].Key})
	return s, base, sweepNode{filename, entries[i].Value}.each("sweep", s.set)
}

// expand makes the trials and the rungs.
func (s *search) expand(base File) (Sweep, error) {
	choose := s.grid
	if s.trials > 0 {
		choose = s.draws
	}
	points, err := choose()
	if err != nil {
		return Sweep{}, err
	}
	sweep := Sweep{Metric: s.metric, defaultMetric: s.at["metric"].node == nil}
	for _, p := range s.parameters {
		sweep.Keys = append(sweep.Keys, p.path)
	}
	epochs, size := 0, 0
	for i, point := range points {
		f, err := s.trial(base, point)
		sweep.Trials = append(sweep.Trials, Trial{Values: texts(point), File: f})
		if err != nil {
			return Sweep{}, sweep.InTrial(i, err)
		}
		if size += len(f.YAML()) + len(strings.Join(sweep.Trials[i].Values, "")); size > maxSweepBytes {
			return Sweep{}, s.at[""].errorf("the job files of %d trials have more than %d MiB: take fewer trials", i+1, maxSweepBytes>>20)
		}
		if sweep.Name = cmp.Or(sweep.Name, f.Name); sweep.Name != f.Name {
			sweep.Name = "sweep"
		}
		epochs = max(epochs, f.preview(Data{}).Epochs)
	}
	if s.method == methodHalving && base.MaxSteps == 0 { // shortened trials have only one epoch
		sweep.Rungs, err = s.rungs(len(points), epochs)
	}
	return sweep, err
}

// InTrial adds to an error which trial it belongs to. i is an index into Trials.
func (s Sweep) InTrial(i int, err error) error {
	var values []string
	for k, v := range s.Trials[i].Values {
		values = append(values, s.Keys[k]+"="+clip(v))
	}
	return fmt.Errorf("%w (in trial %d: %s)", err, i+1, strings.Join(values, ", "))
}

// trial returns the job that has a value for each parameter. Groups come before single keys,
// because a value such as schedule: cosine resets its group.
func (s *search) trial(base File, point []ast.Node) (File, error) {
	f := base
	f.origin = base.origin.clone()
	f.origin.trial = true
	for _, groups := range []bool{true, false} {
		for i, p := range s.parameters {
			if groups != (lookup(p.path) == nil) {
				continue
			}
			f.origin.filename = p.at.source
			if err := f.readEntry("", &ast.StringNode{Token: p.at.node.GetToken(), Value: p.path}, point[i]); err != nil {
				return f, err
			}
			if strings.HasPrefix(p.path, "optimizer.") {
				f.origin.overridden[p.path] = true // so that leaveOptimizer keeps it
			} else if p.path == "optimizer" {
				f.noteGroup(p.path, point[i])
			}
		}
	}
	f.origin.filename = base.origin.filename
	f.leaveOptimizer(base.Optimizer)
	f.leaveCurves(base.Schedule)
	f = f.withoutFacts()
	return f, cmp.Or(f.CheckTrial(), f.Check())
}

// CheckTrial returns an error if a job cannot be a trial of a sweep.
func (f File) CheckTrial() error {
	if f.Schedule.Start != (Start{}) {
		return f.Errorf("schedule.start", "a trial cannot continue another job: leave out schedule.start, and name that job in model.weights")
	}
	if f.Data.Folds > 0 {
		return f.Errorf("data.folds", "a sweep does not cross-validate its trials: leave out --folds, and train the winner's job file with it afterwards")
	}
	return nil
}

// rungs multiplies the epochs and divides the trials by the factor, until one trial is left or
// the longest one has ended.
func (s *search) rungs(trials, epochs int) (all []Rung, err error) {
	if s.minEpochs >= epochs {
		return nil, s.at["method"].errorf("halving first compares after epoch %d, but no trial runs longer: raise epochs, or lower sweep.min_epochs", s.minEpochs)
	}
	for at := s.minEpochs; at < epochs && trials > 1; at *= s.factor {
		trials = (trials + s.factor - 1) / s.factor
		all = append(all, Rung{Epochs: at, Keep: trials})
	}
	return all, nil
}

// SweepID is ID for a sweep. It leaves room for the numbers of the trials.
func SweepID(name, requestID string) string { return ID(name[:min(len(name), 50)], requestID) }

// TrialID appends a trial's number, from 1, to a name. The IDs of a sweep sort like their numbers.
func TrialID(name string, number, trials int) string {
	return fmt.Sprintf("%s-%0*d", name, len(fmt.Sprint(trials)), number)
}
