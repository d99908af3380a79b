package core

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/lists"
	"convoy/internal/numeric/rng"
	"convoy/internal/target"
)

// sampleName is the name of every set that TrainingSample returns.
const sampleName = "sample"

// minSampledPerClass is the number of examples that a sampled class should have. A cross-validation learns
// nothing about a class with one or two examples, so a sample of very many classes leaves some classes out.
const minSampledPerClass = 10

// TrainingSample returns a set with at most size of the labelled training examples of s, and with no
// validation or test examples. The sample is stratified, and depends only on the training split. It keeps
// the stored images and their groups, and InFolds must deal it into folds before a job can use it. It
// reads s, and needs no Close.
func TrainingSample(ctx context.Context, s *Set, size int) (*Set, error) {
	s = Labelled(s)
	labels, err := s.Labels(ctx, Train)
	if err != nil {
		return nil, err
	}
	table, err := TargetsOf(ctx, s)
	if err != nil {
		return nil, err
	}
	files, err := s.labelling(ctx)
	if err != nil {
		return nil, err
	}
	if files.Train, err = s.trainingExamples(ctx, stratifiedSample(labels, table, size)); err != nil {
		return nil, err
	}
	m := s.Manifest
	files.Shape, files.Side, files.Values, files.Exact = m.shape(), m.Photos.Side, m.Values, m.Exact
	files.Close = func() error { return nil }
	m.Name, m.Generator, m.Validation, m.ValAside, m.TrainAll = sampleName, 0, nil, nil, false
	m.Folds, m.FoldOf, m.GroupOf = 2, nil, nil // only a set for folds may lack test examples
	made, err := newSharder(ctx, m, split.Divider{Files: files, Groupings: s.groupings}, nil)
	if err != nil {
		return nil, err
	}
	return made.open(ctx, dataset.SmallBytes())
}

// trainingExamples returns the training examples with some indices. It reads no others.
func (s *Set) trainingExamples(ctx context.Context, indices []int) (e dataset.Examples, err error) {
	read := func(i int, buffer []byte) ([]byte, int) { return buffer, s.Train.Example(i, buffer) }
	if photos, ok := s.Train.(photoSplit); ok {
		read = photos.reduced
	}
	buffer := make([]byte, s.Manifest.ImageBytes())
	for k := 0; k < len(indices) && ctx.Err() == nil && s.Err() == nil; k++ {
		var label int
		buffer, label = read(indices[k], buffer)
		e.Labels = append(e.Labels, int32(label))
		if s.Manifest.HasPhotos() {
			e.Sizes = append(e.Sizes, int32(len(buffer)))
		}
	}
	e.Image = func(k int, pixels []byte) error {
		read(indices[k], pixels)
		return s.Err()
	}
	files, err := s.Files(Train)
	if files != nil {
		e.Files = lists.Map(indices, func(i int) string { return files[i] })
	}
	return e, errors.Join(err, s.Err(), ctx.Err())
}

// stratifiedSample returns the ascending indices of at most size examples. It sorts the examples by their
// targets, with equal ones in a random order, and takes them at even intervals. It does not sort by the labels
// themselves, because test examples have a part in how sets of classes and numbers are numbered.
func stratifiedSample(labels []int32, table target.Table, size int) []int {
	order, examples := rng.PermutationOf(0, rng.Sample, 0, 0, len(labels)), make([]int, len(labels))
	for k := range examples {
		examples[k] = order.At(k)
	}
	slices.SortStableFunc(examples, func(i, j int) int {
		a, b := table.Value(int(labels[i])), table.Value(int(labels[j]))
		return cmp.Or(slices.Compare(a.Classes, b.Classes), slices.Compare(a.Numbers, b.Numbers))
	})
	if table.Kind.Has(target.Ranking) {
		examples = ofSomeClasses(examples, labels, size)
	}
	sample := make([]int, min(size, len(examples)))
	for k := range sample {
		sample[k] = examples[int64(k)*int64(len(examples))/int64(len(sample))]
	}
	slices.Sort(sample)
	return sample
}

// ofSomeClasses keeps random classes until they fill a sample with minSampledPerClass examples of each.
// The examples are sorted by their class.
func ofSomeClasses(examples []int, labels []int32, size int) (kept []int) {
	var classes [][]int
	for first, end := 0, 1; first < len(examples); end++ {
		if end == len(examples) || labels[examples[end]] != labels[examples[first]] {
			classes, first = append(classes, examples[first:end]), end
		}
	}
	order := rng.PermutationOf(0, rng.Sample, 1, 0, len(classes))
	for k := 0; k < len(classes) && size > 0; k++ {
		members := classes[order.At(k)]
		kept, size = append(kept, members...), size-min(len(members), minSampledPerClass)
	}
	return kept
}
