//go:build long

package projects

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"convoy/client/runs"
	"convoy/internal/lists"
	"convoy/internal/text"
)

type evaluation struct {
	Examples int
	Accuracy float64
	Cautions []runs.Caution
}

// evaluate checks `model eval` on all photos of a folder that is not the model's set as it was.
func (p *project) evaluate(m *model, f *folder) {
	var got evaluation
	p.readJSON(&got, fmt.Sprintf("coordinator model eval %s --data %s", m.dir, f.dir))
	labels, answers := f.labels(), p.predict(m.dir, f)
	scored := lists.Where(sortedKeys(labels), func(file string) bool { return slices.Contains(m.classes, labels[file]) })
	p.wantAccuracy(m.dir, got.Accuracy, share(right(answers, labels, scored), len(scored)))
	p.wantCautions(m.dir, got.Cautions, map[string]bool{
		runs.UnknownClasses:  len(scored) < len(labels),
		runs.UntestedClasses: lacksClass(m.classes, labels, scored),
		runs.LeftOutImages:   len(labels) < len(f.photos),
		runs.TrainedBefore:   among(m.trained, scored) > 0,
	})
	others := lists.Where(scored, func(file string) bool { return !m.trained[file] })
	for _, c := range got.Cautions {
		figure := ""
		if c.Kind == runs.UnknownClasses {
			figure = text.Percent(share(right(answers, labels, scored), len(labels)))
		} else if c.Kind == runs.TrainedBefore && others != nil {
			figure = fmt.Sprintf("other %d, the accuracy is %s", len(others), text.Percent(share(right(answers, labels, others), len(others))))
		}
		if !strings.Contains(c.Text, figure) {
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
	p.wantAccuracy(m.dir, got.Accuracy, share(right(p.predict(m.dir, p.set), labels, scored), len(scored)))
	p.wantCautions(m.dir, got.Cautions, map[string]bool{runs.UnknownClasses: false, runs.UntestedClasses: lacksClass(m.classes, labels, scored)})
}

// compare checks `model compare` on the photos of a folder that have trained neither model.
func (p *project) compare(older, newer *model, f *folder) {
	labels, seen := f.labels(), map[int]bool{}
	trained := func(file string) bool {
		return older.trained[file] || newer.trained[file] || older.taught[file] || newer.taught[file]
	}
	for file, photo := range f.photos {
		seen[photo.patient] = seen[photo.patient] || trained(file)
	}
	related := func(file string) bool { return seen[f.photos[file].patient] }
	fair := lists.Where(sortedKeys(labels), func(file string) bool { return !trained(file) && (p.layout.flags == nil || !related(file)) })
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
		Cautions []runs.Caution
	}
	p.readJSON(&got, line)
	before, after := p.predict(older.dir, f), p.predict(newer.dir, f)
	p.wantAccuracy(older.dir, got.Old.Accuracy, share(right(before, labels, fair), len(fair)))
	p.wantAccuracy(newer.dir, got.New.Accuracy, share(right(after, labels, fair), len(fair)))
	missed := lists.Where(fair, func(file string) bool { return before[file] != labels[file] })
	if gained := right(after, labels, missed); got.Examples != len(fair) || got.Gained != gained || got.Gained-got.Lost != right(after, labels, fair)-right(before, labels, fair) {
		p.t.Errorf("the comparison has %+v, want %d examples and %d gained", got, len(fair), gained)
	}
	p.wantCautions(newer.dir, got.Cautions, map[string]bool{runs.LeftOutImages: len(labels) < len(f.photos), runs.TrainedBefore: false, runs.SharedGroups: slices.ContainsFunc(fair, related)})
}
