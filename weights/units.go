package weights

import (
	"fmt"
	"slices"

	"convoy/data"
	"convoy/internal/formats/classnames"
	"convoy/internal/job/outputs"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// This file has the heads of regression. A job's network learns standardised targets, whereas given weights
// answer with the scales of their own training, or in the user's units.

// outputScales returns the scales with which the source's head answers. A classifier has none.
func (s *Source) outputScales() []target.Scale {
	if s.standardised {
		return s.Scales
	}
	return outputs.IdentityScales(len(s.Scales))
}

// standardise makes the source's whole network answer as its checkpoint did.
func (s *Source) standardise(n Network) error {
	if !target.Standardises(s.Scales) {
		return nil
	}
	if len(s.Scales) != n.Recipe.Data.Classes {
		return fmt.Errorf("they have %d outputs, but %d scales: export them again", n.Recipe.Data.Classes, len(s.Scales))
	}
	net, err := models.ForRecipe(n.Recipe)
	if err != nil {
		return err
	}
	h, err := headOf(n.Recipe, net)
	if err == nil {
		h.ConvertTargetScales(n.Params, s.outputScales(), s.Scales)
	}
	return err
}

// regressionHead matches numeric targets with the source's by name.
func (s *Source) regressionHead(m data.Manifest) head {
	if s.Converted != nil {
		return head{} // see moduleScales
	}
	given := s.outputScales()
	if len(given) == 0 || len(given) != len(s.Classes) {
		return head{renewed: true}
	}
	names := m.NamesOfClasses()
	h := head{outputs: len(given), rows: classnames.List{Names: s.Classes}.Match(names), scales: slices.Clone(m.Scales)}
	var fresh []string
	for i, row := range h.rows {
		if row == classnames.Unknown {
			fresh = append(fresh, names[i])
		} else {
			h.scales[i] = given[row]
		}
	}
	switch {
	case len(fresh) == len(names):
		return head{renewed: true}
	case len(fresh) > 0:
		h.note = notice.Notef("matched_by_name", "%d of %d targets start from the given head, matched by name; new: %s", len(names)-len(fresh), len(names), listed(fresh))
	}
	return h
}

// standardiseHead converts a regression head that a mapping has loaded to the scales of the job's data set.
func (l *loader) standardiseHead(p *mapping) error {
	from, to := p.classes.scales, l.Recipe.OutputScales(l.set.Manifest.Scales)
	asWritten := l.source.Converted != nil && !target.Standardises(to)
	if to == nil || asWritten || slices.Equal(from, to) || !p.takesHead() {
		return nil
	}
	h, err := headOf(l.Recipe, l.net)
	if err != nil {
		l.Notices.Add(notice.Notef("rescaled_targets", "the network's first answers follow the mean and deviation of the new targets, because %v", err))
		return nil
	}
	if l.source.Converted != nil {
		from, err = l.moduleScales()
	}
	if from != nil {
		h.ConvertTargetScales(l.given.Params, from, to)
	}
	return err
}

func headOf(r job.Recipe, net *nn.Net) (outputs.Head, error) {
	m, err := models.Of(r)
	if err != nil {
		return outputs.Head{}, err
	}
	return outputs.FindHead(m.Layers(net.Classes()), net)
}

const (
	// unitImages is the number of images that show in which units a module answers.
	unitImages = 32
	// A module's head is useless if its loss is farOff times that of a constant guess.
	farOff = 10
)

// moduleScales returns the scales of a module's outputs, or nil if its head needs no conversion. A module
// does not record its units. One that was trained for these targets answers in the user's, whereas a new
// head has outputs of a standardised size. The smaller loss tells which.
func (l *loader) moduleScales() ([]target.Scale, error) {
	sample, err := l.someExamples(unitImages)
	if err != nil {
		return nil, err
	}
	pool := kernels.NewPool(1)
	defer pool.Close()
	run, scales := l.net.NewInference(l.completed(), nn.Views{}).NewRun(pool), l.set.Manifest.Scales
	scores := make([]float32, unitImages*len(scales))
	guessing := sample.loss(run, scores)
	run.Scores(sample.images, scores)
	asGiven := sample.loss(run, scores)
	for i, score := range scores {
		scores[i] = scales[i%len(scales)].Standardise(float64(score))
	}
	switch inUnits := sample.loss(run, scores); {
	case min(asGiven, inUnits) > farOff*guessing:
		l.renewHead("the module's answers are far from these targets")
	case inUnits < asGiven:
		return outputs.IdentityScales(len(scales)), nil
	}
	return nil, nil
}
