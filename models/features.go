package models

import (
	"slices"

	"convoy/job"
	"convoy/nn"
)

// Features describes one part of a worker's feature cache: the outputs of the
// network's frozen first layers, up to one cut point, for all examples of one
// data split. The cached outputs stay valid during the training stages that do
// not change those layers.
type Features struct {
	// Cut is the point in the network, after some frozen layers, whose
	// activations are cached.
	Cut nn.Cut
	// Evaluation is true if the cached features belong to the evaluation split,
	// and false for the training split.
	Evaluation bool
	// First is the index of the first training stage in which the cached
	// features can be computed. Last is the index of the last stage that uses
	// them.
	First, Last int
	// Epoch is the index of the last epoch that uses the cached features.
	Epoch    int
	Examples int
	// Versions is the number of feature cache entries per example: 2 in
	// training with horizontal flips, 1 without them, and the number of
	// test-time augmentation views in evaluation.
	Versions int
	// Shared is true if the workers compute all these features before the
	// training stage's first step and exchange them, so that the cluster
	// computes each example only once. Otherwise each worker computes and
	// caches the features that its own steps need.
	Shared bool
	// Final is true if the cached features belong to the test split, in a job
	// that evaluates on a validation split after each epoch and on the test
	// split at the end.
	Final bool
	// Teacher is true if the cache entries are a distillation teacher's logits
	// (see TeacherAnswers), and not activations of the job's own network.
	Teacher bool
}

// EachBytes returns the memory for one feature cache entry (one view of one
// example): the values, the overhead of a map entry, and an allowance for
// uncollected garbage.
func (f Features) EachBytes() int64 { return (bytesPerFloat32*int64(f.Cut.Shape.Len()) + 96) / 8 * 9 }

// Bytes returns the memory that the feature cache needs to hold these features
// for all examples and views.
func (f Features) Bytes() int64 { return int64(f.Examples) * int64(f.Versions) * f.EachBytes() }

// featureCacheBytes returns the memory that the feature cache needs to hold
// every frozen-layer output and teacher logit that the job uses.
func (e memoryEstimator) featureCacheBytes() (bytes int64) {
	// FeaturesOf fails only for invalid training stages, which ForRecipe
	// rejects. The list of features is then empty.
	all, _ := FeaturesOf(e.net, e.recipe)
	for _, f := range all {
		bytes += f.Bytes()
	}
	return bytes
}

// minMACsSavedPerCachedFloat is the number of multiply-adds that each float in the
// feature cache must save to be worth its memory. A whitening layer, for
// example, is recomputed as fast as its cached output is read.
const minMACsSavedPerCachedFloat = 32

// CutOf returns the point in the network, after its frozen first layers, at
// which training or evaluation steps can start from cached features. It returns
// the zero Cut if those layers are too cheap for caching to pay.
func CutOf(net *nn.Net, evaluation bool) nn.Cut {
	if cut := net.Cut(!evaluation); cut.MACs >= minMACsSavedPerCachedFloat*cut.Shape.Len() {
		return cut
	}
	return nn.Cut{}
}

const (
	// minFrozenMACsToShareFeatures is the cost of the frozen layers, in multiply-adds per example, from which
	// workers exchange cached features instead of each computing them. Computing an example's features
	// must take clearly longer than sending them.
	minFrozenMACsToShareFeatures = 4 << 20
	// maxSharedFeatureBytesPerExample limits the size of one example's cached features if workers are to
	// exchange them. The features should be no larger than a photo.
	maxSharedFeatureBytesPerExample = 64 << 10
)

// isWorthSharingAcrossWorkers reports whether the cached features are expensive
// enough and small enough for workers to exchange them instead of each
// computing them. It is false for the built-in data set, whose examples the
// coordinators do not know.
func (f Features) isWorthSharingAcrossWorkers(r job.Recipe) bool {
	return f.Cut.MACs >= minFrozenMACsToShareFeatures && bytesPerFloat32*f.Cut.Shape.Len()*f.Versions <= maxSharedFeatureBytesPerExample && r.Data.Name != job.BuiltinDataSet
}

// Repeats reports whether the data augmentation a does nothing beyond
// horizontal flips. Each example then has at most two versions, so the outputs
// of frozen layers can be cached across epochs.
func Repeats(a job.Augment) bool { return a == job.Augment{Flip: a.Flip, Alternate: a.Alternate} }

// FeaturesOf lists the contents of the feature cache for a job: the
// frozen-layer outputs that each training stage and its evaluations can reuse,
// and the teacher's logits in distillation. net must come from ForRecipe.
func FeaturesOf(net *nn.Net, r job.Recipe) (all []Features, err error) {
	// frozenOperatorsByStage holds, for each training stage so far, the
	// number of leading network operators that the stage does not change.
	var frozenOperatorsByStage []int
	seq := r.Sequence()
	for n, per := seq.TrainingBefore(0), seq.TrainingPerEpoch(); n < seq.Epochs*per; {
		s := r.StageAt((n/per-seq.Before)*seq.PerEpoch() + n%per)
		n = s.End
		staged, err := ForStage(net, s.Stage)
		if err != nil {
			return nil, err
		}
		frozenOperatorsByStage = append(frozenOperatorsByStage, staged.Cut(false).Operators)
		// Epochs [first, end) finish within this training stage, so their
		// evaluations belong to it.
		first, end := s.First/per, s.End/per
		// The cache has no key for stored draws, in which an example differs from epoch to epoch.
		if a := s.Augmentation(r.Augment); Repeats(a) && r.Data.Draws == 0 {
			f := Features{Cut: CutOf(staged, false), Epoch: (s.End - 1) / per, Examples: r.Data.Train, Versions: 1}
			if a.Flip {
				f.Versions = 2
			}
			// Workers precompute and share the features only if the stage lasts at
			// least one pass over the examples for each cached version of an example.
			// A shorter stage would never use some entries.
			epochsPerPass := max(1, (r.Data.Train+seq.Train-1)/max(1, seq.Train))
			f.Shared = f.isWorthSharingAcrossWorkers(r) && s.End-s.First >= f.Versions*epochsPerPass*per
			all = addOrMergeCachedFeatures(all, f, frozenOperatorsByStage)
		}
		if first < end && !r.Data.Untested() {
			views := r.Views((end-seq.Before)*seq.PerEpoch() - 1)
			f := Features{Cut: CutOf(staged, true), Evaluation: true, Epoch: end - 1, Examples: seq.At(seq.PerEpoch() - 1).Examples, Versions: views.Len()}
			// In a job without stages, the moving average of the parameters also
			// covers the frozen ones, and may round their values. Evaluation
			// features are then not shared between workers.
			f.Shared = f.isWorthSharingAcrossWorkers(r) && (len(r.Stages) > 0 || r.Optimizer.Average == job.Average{})
			all = addOrMergeCachedFeatures(all, f, frozenOperatorsByStage)
			if f.Shared && r.Data.Val > 0 && r.Data.Test > 0 && end == seq.Epochs {
				f.Final, f.Examples = true, r.Data.Test
				all = addOrMergeCachedFeatures(all, f, frozenOperatorsByStage)
			}
		}
	}
	if r.Taught() {
		all = append(all, TeacherAnswers(r))
	}
	return all, nil
}

// addOrMergeCachedFeatures records that the latest training stage in
// frozenOperatorsByStage uses the cached features f. If the list all already
// has the same features from an earlier stage, and they are still valid, their
// lifetime is extended. Otherwise f is appended.
func addOrMergeCachedFeatures(all []Features, f Features, frozenOperatorsByStage []int) []Features {
	if f.Cut.Operators == 0 {
		return all
	}
	f.First, f.Last = len(frozenOperatorsByStage)-1, len(frozenOperatorsByStage)-1
	for f.First > 0 && frozenOperatorsByStage[f.First-1] >= f.Cut.Operators {
		f.First--
	}
	i := slices.IndexFunc(all, func(o Features) bool {
		return o.Cut == f.Cut && o.Evaluation == f.Evaluation && o.Final == f.Final && o.First == f.First
	})
	if i < 0 {
		return append(all, f)
	}
	// Two training stages use these cached features, but only one flips its
	// images. The stage without flips has no mirrored features to share, so
	// each worker computes its own.
	if f.Versions != all[i].Versions && !f.Evaluation {
		f.Shared = false
	} else {
		f.Shared = f.Shared || all[i].Shared
	}
	f.Versions = max(f.Versions, all[i].Versions)
	all[i] = f
	return all
}
