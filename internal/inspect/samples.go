package inspect

import (
	"context"
	"fmt"
	"image"
	"slices"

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
	Index   int
	Classes []int32 // one, unless examples have several labels
	photo   data.Photo
}

// ShardByShard opens a set for reading in order, with one shard in memory. It does not call get if
// the set is built in.
func ShardByShard(ctx context.Context, m data.Manifest, get func(context.Context, digest.Sum) ([]byte, error)) (*data.Set, error) {
	if m.Builtin() {
		return data.Digits(), nil
	}
	return lazily(m, 0, func(sha digest.Sum) ([]byte, error) { return get(ctx, sha) })
}

// ChooseExamples returns test examples from all over a set, always the same ones. It calls get for
// at most four shards, and for none if the set is built in.
func ChooseExamples(ctx context.Context, m data.Manifest, get func(context.Context, digest.Sum) ([]byte, error)) ([]Example, error) {
	set, err := ShardByShard(ctx, m, get)
	if err != nil {
		return nil, err
	}
	shards := slices.DeleteFunc(slices.Clone(m.Shards), func(s data.Shard) bool { return s.Split != data.Test })
	var examples []Example
	used := min(len(shards), sampleShards)
	for k := range used {
		s := shards[k*len(shards)/used]
		n := min(s.Count, (MaxSamples-len(examples))/(used-k))
		for i := range n {
			e := Example{Index: s.First + i*s.Count/n}
			e.Classes = m.ClassesOf(Place{data.Test, e.Index}.read(set, &e.photo))
			examples = append(examples, e)
		}
	}
	return examples, set.Err()
}

// Sample is an example with the network's answer.
type Sample struct {
	Image  image.Image
	Input  *Image
	Truth  string     // the names of its classes
	Answer Prediction // with several labels, Name lists them, and Probability is that of the least probable
	Right  bool
}

// Samples classifies examples of the set that the network was trained on.
func (t *Trained) Samples(pool *kernels.Pool, examples []Example) ([]Sample, error) {
	preparation, err := t.preparation()
	if err != nil {
		return nil, err
	}
	var samples []Sample
	for some := range slices.Chunk(examples, SamplesAtOnce) {
		var inputs []*Image
		for _, e := range some {
			input := &Image{Path: fmt.Sprint("test example ", e.Index), Input: make([]float32, preparation.Len())}
			preparation.Photo(e.photo, input.Input)
			inputs = append(inputs, input)
		}
		for i, answers := range t.Predict(pool, inputs, 1) {
			e := some[i]
			answer, classes := t.answerOf(answers)
			samples = append(samples, Sample{imageOf(e.photo, sampleSide), inputs[i], t.Names(e.Classes), answer, slices.Equal(classes, e.Classes)})
		}
	}
	return samples, nil
}

// answerOf sums up an image's predictions, and returns the predicted classes in ascending order.
func (t *Trained) answerOf(list []Prediction) (answer Prediction, classes []int32) {
	if answer = list[0]; !t.Several() {
		return answer, []int32{int32(answer.Class)}
	}
	answer.Probability = 1 - answer.Probability // without a label
	for _, p := range list {
		if p.Label {
			answer, classes = p, append(classes, int32(p.Class))
		}
	}
	slices.Sort(classes)
	answer.Name = t.Names(classes)
	return answer, classes
}

// imageOf draws three channels in colour, and otherwise the first one in grey. It reduces a photo
// whose longer side is more than most pixels.
func imageOf(p data.Photo, most int) image.Image {
	side := max(p.Height, p.Width, most)
	h, w := max(1, p.Height*most/side), max(1, p.Width*most/side)
	var values []float32
	for _, v := range data.Resize(p.Pixels, len(p.Pixels)/(p.Height*p.Width), p.Height, p.Width, h, w) {
		values = append(values, float32(v))
	}
	return picture.Map(values, h, w, 0, 255)
}
