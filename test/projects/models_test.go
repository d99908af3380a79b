//go:build long

package projects

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/client/runs"
	"convoy/data"
	"convoy/inspect/folds"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// A model is a finished run, and what the test knows about it.
type model struct {
	dir, digest string
	epochs      int
	folds       bool
	classes     []string
	labels      map[string]string // of its examples
	photos      int               // in the folder, when it was trained
	test        []string
	trained     map[string]bool // the files that have trained it, or the weights that it started from
	taught      map[string]bool // those that have trained a teacher of it or of those weights
}

// A training says how a run comes about. The zero value starts from random weights.
type training struct {
	flags            string
	weights, teacher *model
	resumes          bool // it continues weights, with the labels of that run
}

func (p *project) train(how training) *model {
	m := &model{dir: fmt.Sprint("run", len(p.models)+1), epochs: 3, labels: p.set.labels(), photos: len(p.set.photos), trained: map[string]bool{}, taught: map[string]bool{}}
	line := fmt.Sprintf("coordinator train --data %s --epochs %d --batch 8", p.set.dir, m.epochs)
	switch {
	case how.resumes:
		m.epochs, m.labels = how.weights.epochs+2, how.weights.labels
		line = fmt.Sprintf("coordinator train --resume %s --epochs %d", how.weights.dir, m.epochs)
	case how.weights != nil: // it remembers the flags
		line += " --weights " + how.weights.dir
	case how.teacher != nil: // likewise
		line += " --teacher " + how.teacher.dir
	default:
		line += " " + platform.Command(p.layout.flags...)
	}
	out := p.run(line + " " + how.flags + " --out " + m.dir)
	var result runs.Result
	p.must(platform.ReadJSON(filepath.Join(p.dir, m.dir, rundir.Result), &result))
	m.digest, m.folds = result.Digest, result.CrossValidation != nil
	splits := p.checkExamples(m, result.Recipe)
	m.test, p.models = splits[data.Test], append(p.models, m)

	if how.weights != nil {
		maps.Copy(m.trained, how.weights.trained)
		maps.Copy(m.taught, how.weights.taught)
	}
	if how.teacher != nil {
		maps.Copy(m.taught, how.teacher.trained)
		maps.Copy(m.taught, how.teacher.taught)
	}

	want := map[string]bool{runs.LeftOutImages: len(m.labels) < m.photos, runs.UnknownClasses: false}
	switch {
	case m.folds:
		p.checkFolds(m, result, out, want)
	case len(m.test) > 0:
		p.checkTest(m, splits[data.Train], how, result, out, want)
	default: // a continued cross-validation has no figure
		clear(want)
	}
	p.wantCautions(m.dir, result.Cautions, want)
	p.follow(out, m.dir)

	for _, file := range splits[data.Train] {
		m.trained[file] = true
	}
	return m
}

// checkExamples compares the examples that a run has stored with the account, and returns their files.
func (p *project) checkExamples(m *model, recipe []byte) (splits map[string][]string) {
	var r job.Recipe
	p.must(json.Unmarshal(recipe, &r))
	set, err := runs.SetOf(p.t.Context(), runs.Open(filepath.Join(p.dir, m.dir)).Reader(), r.Data)
	p.must(err)
	m.classes, splits = set.Manifest.ClassNames, map[string][]string{}
	stored := map[string]string{}
	for _, split := range []string{data.Train, data.Test} {
		splits[split], err = set.Files(split)
		p.must(err)
		labels, err := set.Labels(p.t.Context(), split)
		p.must(err)
		for i, file := range splits[split] {
			stored[file] = m.classes[labels[i]]
		}
	}
	if !maps.Equal(stored, m.labels) {
		p.t.Fatalf("%s has the labels %v, want %v", m.dir, stored, m.labels)
	}
	return splits
}

func (p *project) checkTest(m *model, train []string, how training, result runs.Result, out string, want map[string]bool) {
	accuracy := share(right(p.predict(m.dir, p.set), m.labels, m.test), len(m.test))
	p.wantAccuracy(m.dir, result.TestAccuracy, accuracy)
	p.wantLine(out, "test accuracy", accuracy)
	want[runs.UntestedClasses] = lacksClass(m.classes, m.labels, m.test)
	want[runs.SharedGroups] = p.sharePatients(train, m.test)
	want[runs.TrainedBefore] = how.weights != nil && among(how.weights.trained, m.test) > 0
	want[runs.TaughtBefore] = among(m.taught, m.test) > 0
	if how.teacher != nil {
		p.wantAccuracy("the teacher", *result.Comparison.Teacher.TestAccuracy, share(right(p.predict(how.teacher.dir, p.set), m.labels, m.test), len(m.test)))
	}
}

// checkFolds lets each fold's own checkpoint predict its held-out photos.
func (p *project) checkFolds(m *model, result runs.Result, out string, want map[string]bool) {
	content, err := os.ReadFile(filepath.Join(p.dir, m.dir, rundir.HeldOut))
	p.must(err)
	var held folds.HeldOut
	p.must(json.Unmarshal(content, &held))
	correct, shared := 0, false
	for fold := 1; fold <= held.Folds; fold++ {
		var inside, outside []string
		for _, e := range held.Examples {
			if e.Fold == fold {
				inside = append(inside, e.File)
			} else {
				outside = append(outside, e.File)
			}
		}
		correct += right(p.predict(fmt.Sprintf("%s/jobs/*-fold%d/checkpoints/*.safetensors", m.dir, fold), p.set), m.labels, inside)
		shared = shared || p.sharePatients(outside, inside)
	}
	p.wantAccuracy(m.dir, result.CrossValidation.Accuracy, share(correct, len(m.labels)))
	p.wantLine(out, "pooled accuracy", share(correct, len(m.labels)))
	want[runs.SharedGroups], want[runs.UntestedClasses], want[runs.TrainedBefore] = shared, false, false
}

func (p *project) sharePatients(a, b []string) bool {
	return slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return p.set.photos[x].patient == p.set.photos[y].patient })
	})
}

func lacksClass(classes []string, labels map[string]string, scored []string) bool {
	return slices.ContainsFunc(classes, func(class string) bool {
		return !slices.ContainsFunc(scored, func(file string) bool { return labels[file] == class })
	})
}

func right(answers, labels map[string]string, files []string) (n int) {
	for _, file := range files {
		if answers[file] == labels[file] {
			n++
		}
	}
	return n
}

func among(set map[string]bool, files []string) (n int) {
	for _, file := range files {
		if set[file] {
			n++
		}
	}
	return n
}

func share(n, of int) float64 { return float64(n) / float64(of) }

func (p *project) wantAccuracy(of string, got, want float64) {
	p.t.Helper()
	if p.tally.count("accuracies", true); !(math.Abs(got-want) < 1e-9) {
		p.t.Errorf("%s has the accuracy %v, and its predictions give %v", of, got, want)
	}
}

func (p *project) wantLine(out, name string, accuracy float64) {
	p.t.Helper()
	if want := name + " " + text.Percent(accuracy); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
		p.t.Errorf("the output lacks %q:\n%s", want, out)
	}
}
