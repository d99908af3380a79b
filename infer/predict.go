package infer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"image"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"convoy/internal/data/preprocess"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/failure"
	"convoy/kernels"
	"convoy/nn"
)

// Predict classifies a decoded image. See Image.
func (m *Model) Predict(ctx context.Context, img image.Image) (Answer, error) {
	return m.predict(ctx, Image(img))
}

// PredictBytes classifies the content of an image file.
func (m *Model) PredictBytes(ctx context.Context, file []byte) (Answer, error) {
	return m.predict(ctx, Bytes(file))
}

// PredictFile classifies the image file at a path.
func (m *Model) PredictFile(ctx context.Context, path string) (Answer, error) {
	a, err := m.predict(ctx, File(path))
	if err != nil && ctx.Err() == nil {
		err = fmt.Errorf("image %s: %w", path, err)
	}
	return a, err
}

func (m *Model) predict(ctx context.Context, s Source) (Answer, error) {
	info, scores, err := m.one(ctx, s, m.scores())
	if err != nil {
		return Answer{}, err
	}
	return m.answer(info, scores), nil
}

// Embed returns an image's features.
func (m *Model) Embed(ctx context.Context, s Source) (Embedding, error) {
	info, features, err := m.one(ctx, s, m.features())
	return Embedding{info, features}, err
}

// An output is what the network computes for each image.
type output struct {
	len     int
	compute func(r nn.OnePassRun, images, results []float32)
}

func (m *Model) features() output { return output{m.network.FeatureLen(), nn.OnePassRun.Features} }

// scores is the output for answer. If the model has a summary of its training images, an image's
// distance follows its scores.
func (m *Model) scores() output {
	classes, summary := m.file.Net.Classes(), m.file.Card.Calibration.Summary
	if summary == nil {
		return output{classes, nn.OnePassRun.Scores}
	}
	return output{classes + 1, func(r nn.OnePassRun, images, results []float32) {
		n := len(results) / (classes + 1)
		scores, features := make([]float32, n*classes), make([]float32, n*summary.Features)
		r.ScoresAndFeatures(images, scores, features)
		for i := range n {
			row := results[i*(classes+1):]
			copy(row, scores[i*classes:][:classes])
			row[classes] = summary.Distance(features[i*summary.Features:][:summary.Features])
		}
	}}
}

func (m *Model) answer(image ImageInfo, result []float32) Answer {
	classes := m.file.Net.Classes()
	a := Answer{Image: image, Scores: slices.Clip(result[:classes]), outputs: m.outputs}
	if len(result) > classes {
		a.Distance, a.Unfamiliar = result[classes], result[classes] > m.file.Card.Calibration.MaxDistance
	}
	return a
}

func (m *Model) one(ctx context.Context, s Source, o output) (ImageInfo, []float32, error) {
	in := m.spareInput()
	defer m.keepInput(in)
	if err := m.prepare(ctx, s, in); err != nil {
		return ImageInfo{}, nil, err
	}
	result := make([]float32, o.len)
	if err := m.fill(ctx, []*Input{in}, o, result); err != nil {
		return ImageInfo{}, nil, err
	}
	return in.Image(), result, nil
}

func (m *Model) spareInput() *Input  { return m.inputs.take(nil, func() *Input { return new(Input) }) }
func (m *Model) keepInput(in *Input) { m.inputs.keep(in, m.batch*m.cores.all()) }

// Score classifies prepared images as a batch, which has a higher throughput than single calls. It
// returns an answer for each.
func (m *Model) Score(ctx context.Context, inputs ...*Input) ([]Answer, error) {
	if err := m.check(inputs...); err != nil {
		return nil, err
	}
	o := m.scores()
	scores := make([]float32, len(inputs)*o.len)
	if err := m.spread(ctx, inputs, o, scores); err != nil {
		return nil, err
	}
	answers := make([]Answer, len(inputs))
	for i, in := range inputs {
		answers[i] = m.answer(in.Image(), scores[i*o.len:][:o.len])
	}
	return answers, nil
}

func (m *Model) check(inputs ...*Input) error {
	if slices.ContainsFunc(inputs, func(in *Input) bool { return in == nil || in.model != m }) {
		return errors.New("an input does not come from this model's Prepare")
	}
	return nil
}

// Best is the class for Explain that stands for Answer.Best, or for a regression model's first target.
const Best = -1

// Explain classifies a prepared image, and shows which regions support a class: an index of
// Answer.Scores, or Best. For a regression model it shows the regions that raise a target.
func (m *Model) Explain(ctx context.Context, in *Input, class int) (Explanation, error) {
	if n, kind := m.file.Net.Classes(), m.outputs.Kind; class < Best || class >= n {
		return Explanation{}, fmt.Errorf("the model has no %s %d: its %s are 0 to %d", kind.Noun(1), class, kind.Noun(2), n-1)
	}
	if err := m.check(in); err != nil {
		return Explanation{}, err
	}
	var e Explanation
	var unexplained error
	err := m.run(ctx, []*Input{in}, func(r nn.OnePassRun, image []float32) {
		o := m.scores()
		result := make([]float32, o.len)
		o.compute(r, image, result)
		e.Answer = m.answer(in.Image(), result)
		if class == Best {
			class = e.Best().Index
		}
		e.Evidence, e.Rows, e.Columns, unexplained = r.Evidence(image, class)
	})
	if err = cmp.Or(err, unexplained); err != nil {
		return Explanation{}, err
	}
	e.Class = lists.Find(e.Top(len(e.Scores)), func(c Class) bool { return c.Index == class })
	e.Value = lists.Find(e.Values(), func(v Value) bool { return v.Index == class })
	return e, nil
}

// spread is fill for any number of inputs. It divides them into equal batches, and computes several at
// a time: cores that share no batch do not wait for each other.
func (m *Model) spread(ctx context.Context, inputs []*Input, o output, results []float32) error {
	batches := (len(inputs) + m.batch - 1) / m.batch
	if batches == 0 {
		return ctx.Err()
	}
	workers := min(batches, m.cores.all())
	batches = min(len(inputs), (batches+workers-1)/workers*workers)
	var next atomic.Int64
	var group errgroup.Group
	m.cores.computing.Add(int64(workers)) // before the first takes its share
	for range workers {
		group.Go(func() (err error) {
			defer m.cores.computing.Add(-1)
			for i := int(next.Add(1)); i <= batches && err == nil; i = int(next.Add(1)) {
				low, high := (i-1)*len(inputs)/batches, i*len(inputs)/batches
				err = m.runCounted(ctx, inputs[low:high], func(r nn.OnePassRun, images []float32) { o.compute(r, images, results[low*o.len:high*o.len]) })
			}
			return err
		})
	}
	return group.Wait()
}

// fill computes the results of at most a batch of inputs.
func (m *Model) fill(ctx context.Context, inputs []*Input, o output, results []float32) error {
	return m.run(ctx, inputs, func(r nn.OnePassRun, images []float32) { o.compute(r, images, results) })
}

// A runner has the buffers for computing on a number of cores.
type runner struct {
	cores  int
	run    nn.OnePassRun
	work   preprocess.Work
	images []float32
}

// run calls compute with the floats of at most a batch of inputs, on a share of the cores.
func (m *Model) run(ctx context.Context, inputs []*Input, compute func(r nn.OnePassRun, images []float32)) error {
	m.cores.computing.Add(1)
	defer m.cores.computing.Add(-1)
	return m.runCounted(ctx, inputs, compute)
}

// runCounted is run for a goroutine that cores.computing includes.
func (m *Model) runCounted(ctx context.Context, inputs []*Input, compute func(r nn.OnePassRun, images []float32)) error {
	n, err := m.cores.takeShare(ctx)
	if err != nil {
		return err
	}
	defer m.cores.give(n)
	r := m.runners.take(func(r *runner) bool { return r.cores == n }, func() *runner {
		return &runner{cores: n, run: m.network.NewRun(kernels.NewPoolOnDemand(n))}
	})
	if caught := failure.CatchPanic(func() {
		size := m.steps.Len()
		r.images = floats.Grown(r.images, len(inputs)*size)
		for i, in := range inputs {
			m.steps.Floats(&r.work, r.images[i*size:][:size], in.fitted.Pixels)
		}
		r.run.AbandonWhen(ctx.Done())
		compute(r.run, r.images)
	}); caught != nil {
		return caught
	}
	m.runners.keep(r, 3*m.cores.all()) // more than all widths can have
	return ctx.Err()
}
