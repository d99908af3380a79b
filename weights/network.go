package weights

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/job/outputs"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/models"
)

// Network is a model with pretrained weights.
type Network struct {
	Recipe  job.Recipe // says only what the network and its input are
	Params  []float32
	Notices notice.List // for the user
	Notes   []string    // the texts of Notices
}

// Network gives the named model of f all of its weights, with the source's own classifier. f needs
// input.resize. Without input.normalize the weights decide it, as in Load. Unlike Load, Network
// leaves no layer random and adapts none.
func (s *Source) Network(f job.File) (Network, error) { return s.network(f, false) }

// Backbone is Network for callers that need only features. If the source has no classifier, the
// network gets one of zeros with two classes.
func (s *Source) Backbone(f job.File) (Network, error) { return s.network(f, true) }

func (s *Source) network(f job.File, backbone bool) (n Network, err error) {
	if err := s.check(); err != nil {
		return n, err
	}
	if s.Converted != nil {
		return s.convertedNetwork(f)
	}
	m, err := models.Lookup(f.Model)
	if err != nil {
		return n, err
	}
	t, _ := sketch(m) // a named model takes its own input
	t.whole = true
	c, err := s.choices(t, f.Weights.Key)
	if err != nil {
		return n, err
	}
	p, err := c.choose()
	if err != nil {
		return n, err
	}
	last, classes := t.layers[len(t.layers)-1], t.net.Classes()
	first, head := p.paired[t.layers[0]], p.paired[last]
	var optional []string
	switch {
	case first == nil || head == nil && !backbone:
		return n, errors.New("the weights have no classifier: fine-tune them with `coordinator train --weights`, or take their features with `coordinator model embed`")
	case head == nil:
		optional = []string{last.name}
		n.Notices.Add(notice.Notef("no_classifier", "the weights have no classifier, so the last layer is an untrained one for two classes"))
	case head.dims()[0] == 1 && s.Scales == nil:
		return n, errors.New("the classifier has one output, and Convoy needs at least two classes: fine-tune the weights with `coordinator train --weights`")
	default:
		classes = head.dims()[0]
	}
	channels := first.dims()[1]
	r := resolve.NewResolution(f)
	notes, err := s.suit(&r, p, channels)
	if err != nil {
		return n, err
	}
	if n.Recipe, err = s.publishedRecipe(r.File, channels, classes); err != nil {
		return n, err
	}
	if n.Params, err = wholly(n.Recipe, p.part, optional); err != nil {
		return n, err
	}
	n.Notices = slices.Concat(notes, n.Notices, c.notes(p).Named(takenNote))
	n.Notes = n.Notices.Lines()
	return n, s.standardise(n)
}

// convertedNetwork is Network for a file that has the source's own layers.
func (s *Source) convertedNetwork(f job.File) (n Network, err error) {
	f.Input.Fit = cmp.Or(f.Input.Fit, job.FitSquash)
	classes := s.Converted.Classes
	if classes == 1 {
		f.Layers, classes = outputs.WithSingleLogitHead(f.Layers, 1), 2
	}
	if n.Recipe, err = s.publishedRecipe(f, s.Converted.Shape[0], classes); err != nil {
		return n, err
	}
	n.Recipe.Weights.Freeze = f.Weights.Freeze
	n.Params, err = wholly(n.Recipe, s.parts()[0], nil)
	return n, err
}

// publishedRecipe returns a recipe with the model and the input of f, and defaults otherwise.
func (s *Source) publishedRecipe(f job.File, channels, classes int) (job.Recipe, error) {
	if f.Input.Normalize == job.NormalizeSet {
		return job.Recipe{}, errors.New("input.normalize is dataset, but the weights come without one: set it to custom, with input.mean and input.std")
	}
	plain, err := job.ParseOverrides()
	if err != nil {
		return job.Recipe{}, err
	}
	plain.Model, plain.Layers = f.Model, f.Layers
	d := scoring.PublishedData(f.Input, channels, classes)
	d.Target = string((&card.Card{Scales: s.Scales}).Kind())
	plain = resolve.FillDefaultsUnchecked(plain, d)
	plain.Input, plain.Augment = f.Input, job.Augment{}
	r := plain.Recipe(d)
	return r, r.Check()
}

// wholly returns the parameters of a recipe's network, if a part of a file is that network. The
// part may lack the optional layers, whose parameters are then zeros.
func wholly(r job.Recipe, from part, optional []string) ([]float32, error) {
	net, err := models.ForRecipe(r)
	if err != nil {
		return nil, err
	}
	params := make([]float32, net.NumParams())
	p, err := mappingOf(recipient{net: net, layers: layersOf(net, params)}, from)
	if err != nil {
		return nil, err
	}
	for _, l := range p.layers { // a plain classifier is an nn.StandardizedLinear with its initial statistics
		if variance := l.tensor("input_var"); variance != nil {
			copy(variance.values, slices.Repeat([]float32{1}, variance.len()))
			optional = append(optional, l.name+".input_mean", l.name+".input_var")
		}
	}
	p.missing = slices.DeleteFunc(p.missing, func(name string) bool { return slices.Contains(optional, name) })
	if lines := p.lines(p.file); len(p.adapted)+len(p.head)+len(p.misfit)+len(p.missing) > 0 || p.leavesConvolutions() || p.leaves(2) {
		remedy := "name the model and the size of images that they were trained with"
		if names := modelsFor([]*mapping{p}); names != "" && names != r.Model {
			remedy = "they are those of " + names + ", so name that model"
		}
		return nil, withLines(fmt.Errorf("the weights are not exactly those of %s: %s", r.Model, remedy), lines.Lines())
	}
	if err := p.usable(); err != nil {
		return nil, err
	}
	return params, p.apply()
}
