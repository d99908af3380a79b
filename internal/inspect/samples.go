package inspect

import (
	"context"
	"fmt"
	"image"
	"slices"

	"gorgonia.org/tensor"

	"convoy/data"
	"convoy/digest"
	"convoy/internal/formats/picture"
	"convoy/kernels"
)

const (
	// MaxSamples is the most examples that ChooseExamples returns.
	MaxSamples = 16
	// SamplesAtOnce is the number of examples in a pass of Samples.
	SamplesAtOnce = 4

	sampleShards = 4   // more than one, because many sets are sorted by class
	sampleSide   = 128 // pixels; larger images are shown smaller
)

// Example is a test example as its data set stores it.
type Example struct {
	Index, Class int
	pixels       []byte
}

// shardSource ends a lazy set at its first error.
type shardSource struct {
	get  func(context.Context, digest.Sum) ([]byte, error)
	fail context.CancelCauseFunc
}

func (s shardSource) Get(ctx context.Context, sha digest.Sum) ([]byte, error) { return s.get(ctx, sha) }

func (s shardSource) Trouble(err error) { s.fail(err) }

// ChooseExamples returns test examples from all over a set, always the same ones. It calls get for
// at most four shards, and for none if the set is built in.
func ChooseExamples(ctx context.Context, m data.Manifest, get func(context.Context, digest.Sum) ([]byte, error)) ([]Example, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	lazy, err := data.Lazily(ctx, m, 0, shardSource{get, fail}) // one shard at a time
	if err != nil {
		return nil, err
	}
	split := lazy.Set().Test
	if m.Builtin() {
		split = data.Digits().Test
	}
	shards := slices.DeleteFunc(slices.Clone(m.Shards), func(s data.Shard) bool { return s.Split != data.Test })
	var examples []Example
	used := min(len(shards), sampleShards)
	for k := range used {
		s := shards[k*len(shards)/used]
		n := min(s.Count, (MaxSamples-len(examples))/(used-k))
		for i := range n {
			e := Example{Index: s.First + i*s.Count/n, pixels: make([]byte, m.ImageBytes())}
			e.Class = split.Example(e.Index, e.pixels)
			examples = append(examples, e)
		}
	}
	return examples, context.Cause(ctx)
}

// Examples is ChooseExamples for the data in the run's folder.
func (t *Trained) Examples(ctx context.Context) ([]Example, error) {
	store, _, err := t.store()
	if err != nil {
		return nil, err
	}
	if t.manifest == nil || store == nil && !t.manifest.Builtin() {
		return nil, fmt.Errorf("data set %s is not in a run's folder around %s", t.Recipe.Data.Name, t.File)
	}
	return ChooseExamples(ctx, *t.manifest, func(_ context.Context, sha digest.Sum) ([]byte, error) { return store.Get(sha) })
}

// Sample is an example with the network's answer.
type Sample struct {
	Image  image.Image
	Input  *Image
	Truth  string // the name of its class
	Answer Prediction
	Right  bool
}

// Samples classifies examples of the set that the network was trained on.
func (t *Trained) Samples(pool *kernels.Pool, examples []Example) ([]Sample, error) {
	preparation, err := t.preparation()
	if err != nil {
		return nil, err
	}
	in := t.Net.Input()
	var samples []Sample
	for some := range slices.Chunk(examples, SamplesAtOnce) {
		var inputs []*Image
		for _, e := range some {
			values := make([]float32, in.Len())
			preparation.Image(e.pixels, values)
			inputs = append(inputs, &Image{
				Path:  fmt.Sprint("test example ", e.Index),
				Input: tensor.New(tensor.WithShape(in.C, in.H, in.W), tensor.WithBacking(values)),
			})
		}
		for i, answers := range t.Predict(pool, inputs, 1) {
			e := some[i]
			samples = append(samples, Sample{t.imageOf(e), inputs[i], t.names[e.Class], answers[0], answers[0].Class == e.Class})
		}
	}
	return samples, nil
}

// imageOf draws three channels in colour, and otherwise the first one in grey.
func (t *Trained) imageOf(e Example) image.Image {
	d := t.Recipe.Data
	side := max(d.Height, d.Width, sampleSide)
	h, w := max(1, d.Height*sampleSide/side), max(1, d.Width*sampleSide/side)
	var values []float32
	for _, v := range data.Resize(e.pixels, d.Channels, d.Height, d.Width, h, w) {
		values = append(values, float32(v))
	}
	if d.Channels == 3 {
		return picture.ColorMap(values, h, w, 0, 255)
	}
	return picture.Map(values, h, w, 0, 255)
}
