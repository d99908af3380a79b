//go:build long

package projects

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/text"
)

type evaluation struct {
	Examples int
	Correct  int
	Cautions []cautions.Caution
}

// evaluate checks `model eval` on the unseen photos of a folder that is not the model's set as it was.
func (p *project) evaluate(m *model, f *folder) {
	labels, line := f.evaluated(), fmt.Sprintf("coordinator model eval %s --data %s", m.dir, f.dir)
	unseen := lists.Where(sortedKeys(labels), func(file string) bool { return p.isFair(m, f, file) })
	scored := lists.Where(unseen, func(file string) bool { return slices.Contains(m.classes, labels[file]) })
	if scored == nil {
		if out, _, err := p.try(line); err == nil {
			p.t.Errorf("no unseen photo has a class of the model, but the evaluation prints\n%s", out)
		}
		return
	}
	var got evaluation
	p.readJSON(&got, line)
	correct := right(p.predict(m.dir, f), labels, scored)
	p.wantAccuracy(m.dir, share(got.Correct, got.Examples), share(correct, len(scored)))
	p.wantCautions(m.dir, got.Cautions, map[string]bool{
		cautions.UnknownClasses:  len(scored) < len(unseen),
		cautions.UntestedClasses: lacksClass(m.classes, labels, scored),
		cautions.LeftOutImages:   len(f.labels()) < len(f.photos),
		cautions.TrainedBefore:   false,
	})
	for _, c := range got.Cautions {
		if figure := text.Percent(share(correct, len(unseen))); c.Kind == cautions.UnknownClasses && !strings.Contains(c.Text, figure) {
			p.t.Errorf("the caution lacks %q: %s", figure, c.Text)
		}
	}
}

// evaluateOwn checks `model eval` on a run's own test photos, with the corrections that came later.
func (p *project) evaluateOwn(m *model, flags string) {
	var got evaluation
	p.readJSON(&got, "coordinator model eval "+m.dir+flags)
	labels := maps.Clone(m.labels)
	for file, c := range p.set.fixes {
		if _, example := labels[file]; example && c.Exclude {
			delete(labels, file)
		} else if example {
			labels[file] = c.Labels[0]
		}
	}
	scored := lists.Where(m.test, func(file string) bool { return labels[file] != "" })
	p.wantAccuracy(m.dir, share(got.Correct, got.Examples), share(right(p.predict(m.dir, p.set), labels, scored), len(scored)))
	p.wantCautions(m.dir, got.Cautions, map[string]bool{cautions.UnknownClasses: false, cautions.UntestedClasses: lacksClass(m.classes, labels, scored)})
}

// related reports whether a photo's patient has trained a model.
func (m *model) related(f *folder, file string) bool {
	return slices.ContainsFunc(sortedKeys(f.photos), func(other string) bool {
		return f.photos[other].patient == f.photos[file].patient && (m.trained[other] || m.taught[other])
	})
}

// isFair reports whether neither a photo nor its named patient has trained a model.
func (p *project) isFair(m *model, f *folder, file string) bool {
	return !m.trained[file] && !m.taught[file] && (p.layout.flags == nil || !m.related(f, file))
}

// compare checks `model compare` on the photos of a folder that have trained neither model. If there
// are none, a cross-validation's folds answer for its own photos.
func (p *project) compare(older, newer *model, f *folder) {
	labels := f.evaluated()
	related := func(file string) bool { return older.related(f, file) || newer.related(f, file) }
	fair := lists.Where(sortedKeys(labels), func(file string) bool { return p.isFair(older, f, file) && p.isFair(newer, f, file) })
	byFolds := fair == nil
	if byFolds {
		answers := func(m *model, file string) bool { return m.heldOut[file] != "" || p.isFair(m, f, file) }
		fair = lists.Where(sortedKeys(labels), func(file string) bool { return answers(older, file) && answers(newer, file) })
	}
	line := fmt.Sprintf("coordinator model compare %s %s --data %s", older.dir, newer.dir, f.dir)
	if fair == nil {
		if out, _, err := p.try(line); err == nil {
			p.t.Errorf("all photos have trained a model, but the comparison prints\n%s", out)
		}
		return
	}
	var got struct {
		Examples, Gained, Lost int
		Old, New               struct {
			Accuracy float64 `json:"test_accuracy"`
		}
		Cautions []cautions.Caution
	}
	p.readJSON(&got, line)
	before, after := p.predict(older.dir, f), p.predict(newer.dir, f)
	want := map[string]bool{cautions.LeftOutImages: len(f.labels()) < len(f.photos), cautions.TrainedBefore: false}
	p.tally.count("comparisons by folds", byFolds)
	if byFolds {
		maps.Copy(before, older.heldOut)
		maps.Copy(after, newer.heldOut)
	} else {
		want[cautions.SharedGroups] = slices.ContainsFunc(fair, related)
	}
	p.wantAccuracy(older.dir, got.Old.Accuracy, share(right(before, labels, fair), len(fair)))
	p.wantAccuracy(newer.dir, got.New.Accuracy, share(right(after, labels, fair), len(fair)))
	missed := lists.Where(fair, func(file string) bool { return before[file] != labels[file] })
	if gained := right(after, labels, missed); got.Examples != len(fair) || got.Gained != gained || got.Gained-got.Lost != right(after, labels, fair)-right(before, labels, fair) {
		p.t.Errorf("the comparison has %+v, want %d examples and %d gained", got, len(fair), gained)
	}
	p.wantCautions(newer.dir, got.Cautions, want)
}
