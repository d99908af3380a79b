package weights

import (
	"context"
	"math"
	"slices"

	"convoy/data"
	"convoy/gradient"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/numeric/rng"
	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// This file measures a converted network on the job's own images. It computes as training does, so
// the defaults that follow are the same on every machine.

const (
	measuredImages = 8
	// resNetGradient is what gradientSize gives for timm/resnet18.a1_in1k on photos.
	resNetGradient = 1.2e4
)

// adaptDefaults resolves the job again, if its defaults depend on the loaded weights.
func (l *loader) adaptDefaults() error {
	measured := l.Resolution // The measurement needs the complete job, so the resolver works on a copy.
	measured.Offer(jobfacts.NeedMeasures, func(r *resolve.Resolution) error {
		measures, err := l.measure()
		r.Facts.Measures = &measures
		return err
	})
	if err := measured.Resolve(); err != nil || measured.Facts.Measures == nil {
		return err
	}
	l.Resolution = measured
	l.Notices = lists.Where(l.Notices, func(n notice.Notice) bool { return !slices.Contains(l.defaultsNotes, n) })
	l.Notices.Add(l.DefaultsNotes()...)
	return nil
}

func (l *loader) measure() (m jobfacts.ModuleMeasures, err error) {
	m.FanIn = widestPlainLayer(l.net)
	if l.File.Weights.Partial {
		return m, nil
	}
	sample, err := l.someExamples(measuredImages)
	if err != nil {
		return m, err
	}
	params := l.completed()
	pool := kernels.NewPool(1)
	defer pool.Close()
	inference := l.net.NewInference(params, nn.Views{})
	features := make([]float32, measuredImages*inference.FeatureLen())
	run := inference.NewRun(pool)
	run.Features(sample.images, features)
	if l.source.Converted != nil && l.misleads(run, sample) {
		l.renewHead("the module's own do far worse than guessing")
	}
	m.Features = math.Sqrt(kernels.SumOfSquares(features) / measuredImages)
	size, err := l.gradientSize(pool, params, sample.images, m.Features)
	m.Sensitivity = size / resNetGradient
	if sum := m.Features + m.Sensitivity; math.IsNaN(sum) || math.IsInf(sum, 0) { // training will say what is wrong
		m.Features, m.Sensitivity = 0, 0
	}
	return m, err
}

// misleads reports whether the network's loss is far above that of equal scores. timm gives a new head of
// a MobileNet such large weights that a short fine-tuning does not unlearn them.
func (l *loader) misleads(run *nn.Run, s sample) bool {
	scores := make([]float32, len(s.labels)*l.net.Classes())
	guessing := s.loss(run, scores)
	run.Scores(s.images, scores)
	return s.loss(run, scores) > 1.5*guessing
}

// completed returns a copy of the given parameters, with random ones in place of those that are absent.
func (l *loader) completed() []float32 {
	params := make([]float32, l.net.NumParams())
	l.net.Init(0, params)
	for i, v := range l.given.Params {
		if !math.IsNaN(float64(v)) {
			params[i] = v
		}
	}
	return params
}

// renewHead gives the classifier the job's initial weights, unless it is frozen or new already.
func (l *loader) renewHead(cause string) {
	names := classifierLayers(l.net)
	head := lists.Where(l.net.Tensors(), func(t nn.Tensor) bool {
		layer, _ := split(t.Name)
		return slices.Contains(names, layer)
	})
	settled := func(t nn.Tensor) bool { return t.Frozen || math.IsNaN(float64(l.given.Params[t.Offset])) }
	if len(head) == 0 || slices.ContainsFunc(head, settled) {
		return
	}
	for _, t := range head {
		state.MarkWeightsAbsent(l.given.Params[t.Offset:][:t.Len])
	}
	l.Notices.Add(notice.Notef("renewed_head", "%s starts from new weights, because %s", listed(names), cause))
}

// widestPlainLayer returns jobfacts.ModuleMeasures.FanIn.
func widestPlainLayer(net *nn.Net) (widest int) {
	tensors := net.Tensors()
	for i, t := range tensors {
		next := slices.IndexFunc(tensors[i+1:], func(t nn.Tensor) bool { return t.Role != gradient.Bias })
		if t.Role == gradient.Weight && next >= 0 && tensors[i+1+next].Role == gradient.Weight {
			widest = max(widest, t.Len/t.Dims[0])
		}
	}
	return widest
}

// A sample is some prepared training examples.
type sample struct {
	images  []float32
	labels  []int32
	targets nn.Targets
}

// loss returns the sum of the examples' losses.
func (s sample) loss(run *nn.Run, scores []float32) (sum float64) {
	losses := make([]float64, len(s.labels))
	run.LossesFor(scores, s.labels, s.targets, losses)
	for _, each := range losses {
		sum += each
	}
	return sum
}

// someExamples returns n evenly spread training examples.
func (l *loader) someExamples(n int) (s sample, _ error) {
	p, err := plainPreparation(l.Recipe, l.set)
	if err != nil {
		return s, err
	}
	table, err := core.TargetsOf(context.Background(), l.set)
	if err != nil {
		return s, err
	}
	examples := make([]int, n)
	for i := range examples {
		examples[i] = i * l.Recipe.Data.Labelled() / n
	}
	s.images, s.labels = make([]float32, n*l.net.Input().Len()), make([]int32, n)
	s.targets = nn.Targets{Sets: table.Sets, Numbers: table.Standardised(l.Recipe.OutputScales(l.set.Manifest.Scales))}
	p.Evaluate(l.set.Train, examples, s.images, s.labels)
	return s, l.set.Err()
}

// plainPreparation prepares a recipe's images without augmentation.
func plainPreparation(r job.Recipe, set *data.Set) (*data.Preparation, error) {
	input, err := models.InputOf(r)
	if err != nil {
		return nil, err
	}
	return data.NewPreparation(set.Manifest, input, job.Augment{}, 0)
}

// gradientSize returns the sum of the absolute values in the backbone's gradient for one image. The
// statistics are given, and the head in params becomes a random one whose logits have a size of about 1.
func (l *loader) gradientSize(pool *kernels.Pool, params, images []float32, features float64) (size float64, err error) {
	r := l.Recipe
	r.Criterion.Weight, r.Criterion.PosWeight, r.Criterion.Softmax = nil, nil, false
	r.FocalGamma, r.Criterion.FocalAlpha = 0, nil
	if r.Data.Classes > 1 {
		r.Data.Target, r.Loss = "", job.LossCrossEntropy
	} else { // the softmax of one output has no gradient
		r.Loss = job.LossAbsoluteError
	}
	net, err := models.ForRecipe(r)
	if err != nil {
		return 0, err
	}
	layout, head := net.Layout(), nn.Tensor{}
	for i, t := range net.Tensors() {
		layout[i].Frozen = t.Frozen || t.Role == gradient.Statistic
		if t.Role == gradient.Weight {
			head = t
		}
	}
	if net, err = net.WithLayout(layout); err != nil {
		return 0, err
	}
	pass, grad, each := net.NewPass(pool), make([]float32, len(params)), net.Input().Len()
	for i := range measuredImages {
		random := rng.At(0, rng.Initial, uint64(i), 0)
		for k := range min(head.Len, rng.MaxWords) {
			params[head.Offset+k] = float32(float64(2*int(random.Uint32()%2)-1) / features)
		}
		pass.Gradient(params, nn.Batch{Images: images[i*each:][:each], Labels: []int32{0}, Cuts: []int{0, 1}, First: i}, grad)
		for _, g := range grad[:head.Offset] {
			size += math.Abs(float64(g))
		}
	}
	return size / measuredImages, nil
}
