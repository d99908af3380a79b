package train

import (
	"cmp"
	"path/filepath"
	"slices"

	"convoy/data"
	"convoy/gradient"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/classnames"
	"convoy/internal/job/outputs"
	"convoy/internal/notice"
	"convoy/internal/prepare"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/models"
	"convoy/optim"
	"convoy/weights"
)

// classes returns those of the run's outputs. A checkpoint of an earlier release does not know them
// outside its run's folder.
func (p *previousRun) classes() (_ classnames.Classes, known bool) {
	d := p.about.Recipe.Data
	if m, err := scoring.ManifestAround(filepath.Dir(p.path), d); err == nil && m != nil {
		return prepare.ClassesOf(*m), true
	}
	if card := p.about.Card; card != nil && card.Classes != nil {
		return classnames.Classes{Count: d.Classes, Names: card.Classes}, true
	}
	return classnames.Classes{Count: d.Classes}, false
}

// checkCount returns an error if m has more or fewer classes than the run. A list of layers, unlike a
// named model, fixes their number.
func (p *previousRun) checkCount(f job.File, m data.Manifest) error {
	if outputs, _ := p.classes(); outputs.Count != m.Classes {
		return prepare.OtherClasses(p.run, f, classnames.Compare(outputs, prepare.ClassesOf(m)))
	}
	return nil
}

// matchClasses gives each class of j the output that the run has trained for its name. It returns a
// note unless the classes are the same.
func (p *previousRun) matchClasses(j prepare.Job) (note notice.Notice, err error) {
	if j.Recipe.Data.Manifest == p.about.Recipe.Data.Manifest {
		return note, nil
	}
	run, classes := platform.Quote(p.run), prepare.ClassesOf(j.Set.Manifest)
	outputs, known := p.classes()
	if !known && outputs.Count == classes.Count {
		return notice.Notef("matched_by_position", "%s has no names of classes, so its outputs are matched by position", run).
			Advise("name the folder of its run to match them by name"), nil
	}
	change := classnames.Compare(outputs, classes)
	switch {
	case change.InPlace() && change.Renamed() == "":
		return note, nil
	case change.InPlace():
		return notice.Notef("renamed_outputs", "some outputs of %s continue under other names: %s", run, change.Renamed()), nil
	case change.Kept() == 0:
		return note, prepare.OtherClasses(p.run, j.File, change)
	}
	if fits, err := p.rearrange(j.Recipe, change.Rows); err != nil || !fits {
		return note, cmp.Or(err, prepare.OtherClasses(p.run, j.File, change))
	}
	return notice.Notef("matched_by_name", "%d of %d %s continue from the outputs of %s, matched by name (%s)", change.Kept(), classes.Count, j.Recipe.Data.Kind().Noun(classes.Count), run, change), nil
}

// matchScales converts a regression head to the scales of j's data set, so that its answers stay the same.
// Call it after matchClasses.
func (p *previousRun) matchScales(j prepare.Job) error {
	m, was := j.Set.Manifest, p.about.Card
	m.Scales = j.Recipe.OutputScales(m.Scales)
	if was == nil || was.Scales == nil || m.Scales == nil {
		return nil
	}
	model, err := models.Of(j.Recipe)
	if err != nil {
		return err
	}
	net, err := models.ForRecipe(j.Recipe)
	if err != nil || net.NumParams() != len(p.state.Params) { // start refuses another network
		return err
	}
	head, err := outputs.FindHead(model.Layers(m.Classes), net)
	if err != nil {
		return nil // no weights can do that, so the training adapts the network
	}
	from := slices.Clone(m.Scales)
	for i, row := range (classnames.List{Names: was.Classes}).Match(m.NamesOfClasses()) {
		if row != classnames.Unknown {
			from[i] = was.Scales[row]
		}
	}
	if average := p.state.Model(); &average[0] != &p.state.Params[0] {
		head.ConvertTargetScales(average, from, m.Scales)
	}
	head.ConvertTargetScales(p.state.Params, from, m.Scales)
	return nil
}

// rearrange makes the run's state one for the network of r, in which each class has the given row of
// the parameters and of the optimizer's slots. New classes begin as in state 0 of r. It returns false if
// the networks differ in more than these rows.
func (p *previousRun) rearrange(r job.Recipe, rows []int32) (fits bool, _ error) {
	net, err := models.ForRecipe(r)
	if err != nil {
		return false, err
	}
	initial, err := models.Initial(r)
	if err != nil {
		return false, err
	}
	from, byClass := p.state, weights.ClassTensors(net)
	asTrained := slices.Clone(initial.Layout)
	for i, t := range asTrained {
		if slices.Contains(byClass, t.Name) {
			asTrained[i].Dims = append([]int{p.about.Recipe.Data.Classes}, t.Dims[1:]...)
		}
	}
	if byClass == nil || !slices.EqualFunc(asTrained, from.Layout, sameShape) {
		return false, nil
	}
	moved := func(into, vector []float32) []float32 {
		to := into
		for i, t := range initial.Layout {
			n, was := t.Len(), from.Layout[i].Len()
			if slices.Contains(byClass, t.Name) {
				weights.CopyClassRows(to[:n], vector[:was], rows)
			} else {
				copy(to, vector[:was])
			}
			to, vector = to[n:], vector[was:]
		}
		return into
	}
	p.state = &optim.State{Layout: initial.Layout, Params: moved(initial.Params, from.Params)}
	if len(p.about.Recipe.Stages) > 0 { // slots do not outlast their stage
		return true, nil
	}
	p.state.Names = from.Names
	for _, slot := range from.Slots {
		into := make([]float32, len(initial.Params))
		if isAverage := &slot[0] == &from.Model()[0]; isAverage { // that of a new class is its initial value
			copy(into, p.state.Params)
		}
		p.state.Slots = append(p.state.Slots, moved(into, slot))
	}
	return true, nil
}

func sameShape(a, b gradient.Tensor) bool { return a.Name == b.Name && slices.Equal(a.Dims, b.Dims) }
