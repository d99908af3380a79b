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

	"convoy/data"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/runs"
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
	fromScratch string            // its flags, if it has neither weights nor a teacher
	flips       bool
	list        map[string]row
	test        []string
	heldOut     map[string]string // the answers of its folds
	seen        map[string]bool   // its examples, and those of the weights that it started from
	trained     map[string]bool   // the files that have trained it, or the weights that it started from
	taught      map[string]bool   // those that have trained a teacher of it or of those weights
}

// A training says how a run comes about. The zero value starts from random weights.
type training struct {
	flags            string
	weights, teacher *model
	resumes          bool // it continues weights, with the labels of that run
}

const maxNotes = 3

func (p *project) train(how training) *model {
	m := &model{dir: fmt.Sprint("run", len(p.models)+1), epochs: 3, labels: p.set.labels(), photos: len(p.set.photos), trained: map[string]bool{}, taught: map[string]bool{}, seen: map[string]bool{}}
	line, python := "coordinator train --data "+p.set.dir, p.layout.python && !how.resumes
	if python {
		line = p.pythonTrain()
	}
	line += fmt.Sprintf(" --epochs %d --batch 8", m.epochs)
	switch {
	case how.resumes:
		m.epochs, m.labels = how.weights.epochs+2, how.weights.labels
		line = fmt.Sprintf("coordinator train --resume %s --epochs %d", how.weights.dir, m.epochs)
	case how.weights != nil: // it remembers the flags
		line += " --weights " + how.weights.dir
	case how.teacher != nil: // likewise
		line += " --model lenet-relu --teacher " + how.teacher.dir
	default:
		line, m.fromScratch = line+" --model lenet-relu "+platform.Command(p.layout.flags...), how.flags
	}
	out, notes, err := p.try(line + " " + how.flags + " --out " + m.dir)
	if err != nil || strings.Count("\n"+notes, "\nnote: ") > maxNotes {
		p.t.Fatalf("want a result and at most %d notes: %v\n%s%s", maxNotes, err, notes, out)
	}
	var result runs.Result
	p.must(platform.ReadJSON(filepath.Join(p.dir, m.dir, rundir.Result), &result))
	m.digest, m.folds = result.Digest, result.CrossValidation != nil
	splits := p.checkExamples(m, result.Recipe)
	m.test, m.list, p.models = splits[data.Test], p.readList(m), append(p.models, m)
	p.checkList(m, splits, result.Images)
	if m.fromScratch != "" {
		p.checkSides(m)
	} else if how.weights != nil && !how.resumes {
		p.checkUpdate(m, how.weights, result.Images)
	}

	if how.weights != nil {
		if m.flips != how.weights.flips {
			p.t.Errorf("%s mirrors its photos: %v, and %s: %v", m.dir, m.flips, how.weights.dir, how.weights.flips)
		}
		maps.Copy(m.seen, how.weights.seen)
		maps.Copy(m.trained, how.weights.trained)
		maps.Copy(m.taught, how.weights.taught)
	}
	if how.teacher != nil {
		maps.Copy(m.taught, how.teacher.trained)
		maps.Copy(m.taught, how.teacher.taught)
	}

	want := map[string]bool{cautions.LeftOutImages: len(m.labels) < m.photos, cautions.UnknownClasses: false}
	figure, accuracy := "", 0.0
	switch {
	case m.folds:
		p.checkFolds(m, len(splits[data.Train]), result, want)
		figure, accuracy = "pooled accuracy", result.CrossValidation.Accuracy
		if len(m.test) > 0 {
			p.checkTest(m, splits[data.Train], how, result, want)
		}
	case len(m.test) > 0:
		p.checkTest(m, splits[data.Train], how, result, want)
		figure, accuracy = "test accuracy", result.TestAccuracy
	default: // a continued cross-validation has no figure, and nor has a model whose weights or teacher have seen all photos
		clear(want)
	}
	if figure != "" && !python {
		p.wantLine(out, figure, accuracy)
	}
	p.wantCautions(m.dir, result.Cautions, want)
	p.follow(out, m.dir)

	for _, file := range splits[data.Train] {
		m.trained[file] = true
	}
	for file := range m.labels {
		m.seen[file] = true
	}
	return m
}

// checkExamples compares the examples that a run has stored with the account, and returns their files.
func (p *project) checkExamples(m *model, recipe []byte) (splits map[string][]string) {
	var r job.Recipe
	p.must(json.Unmarshal(recipe, &r))
	set, err := runs.SetOf(p.t.Context(), runs.Open(filepath.Join(p.dir, m.dir)).Reader(), r.Data)
	p.must(err)
	m.classes, m.flips, splits = set.Manifest.ClassNames, r.Augment.Flip, map[string][]string{}
	stored := map[string]string{}
	for _, split := range []string{data.Train, data.Test} {
		files, err := set.Files(split)
		p.must(err)
		splits[split] = lists.Map(files, p.inSet)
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

func (p *project) checkTest(m *model, train []string, how training, result runs.Result, want map[string]bool) {
	if among(m.taught, m.test) > 0 || how.weights != nil && among(how.weights.trained, m.test) > 0 {
		p.t.Errorf("%s is tested on photos that have trained its weights or its teacher", m.dir)
	}
	accuracy := share(right(p.predict(m.dir, p.set), m.labels, m.test), len(m.test))
	p.wantAccuracy(m.dir, result.TestAccuracy, accuracy)
	want[cautions.UntestedClasses] = lacksClass(m.classes, m.labels, m.test)
	want[cautions.SharedGroups] = p.sharePatients(train, m.test)
	want[cautions.TrainedBefore], want[cautions.TaughtBefore] = false, false
	if how.teacher != nil {
		p.wantAccuracy("the teacher", *result.Comparison.Teacher.TestAccuracy, share(right(p.predict(how.teacher.dir, p.set), m.labels, m.test), len(m.test)))
	}
}

// checkFolds lets each fold's own checkpoint predict its held-out photos.
func (p *project) checkFolds(m *model, examples int, result runs.Result, want map[string]bool) {
	content, err := os.ReadFile(filepath.Join(p.dir, m.dir, rundir.HeldOut))
	p.must(err)
	var held crossval.HeldOut
	p.must(json.Unmarshal(content, &held))
	shared := false
	m.heldOut = map[string]string{}
	for fold := 1; fold <= held.Folds; fold++ {
		answers := p.predict(fmt.Sprintf("%s/jobs/*-fold%d/checkpoints/*.safetensors", m.dir, fold), p.set)
		var inside, outside []string
		for _, e := range held.Examples {
			file := p.inSet(e.File)
			if e.Fold == fold {
				inside, m.heldOut[file] = append(inside, file), answers[file]
			} else {
				outside = append(outside, file)
			}
			if listed := m.list[file].fold; listed != fmt.Sprint(e.Fold) {
				p.t.Fatalf("%s lists %s in the fold %q, want %d", m.dir, file, listed, e.Fold)
			}
		}
		shared = shared || p.sharePatients(outside, inside)
	}
	p.wantAccuracy(m.dir, result.CrossValidation.Accuracy, share(right(m.heldOut, m.labels, sortedKeys(m.heldOut)), examples))
	want[cautions.SharedGroups], want[cautions.UntestedClasses], want[cautions.TrainedBefore] = shared, false, false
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
