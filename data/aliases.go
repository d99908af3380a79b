package data

import (
	"context"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/job"
)

// These names stand for those of package core, which documents them in full.

// A Balance is a class-balanced sampler for imbalanced data.
type Balance = core.Balance

// NewBalance returns the Balance of a set whose training examples have these labels: see Set.Labels.
func NewBalance(m Manifest, labels []int32, seed uint64) *Balance {
	return core.NewBalance(m, labels, seed)
}

// ClassWeights returns nn.Targets.Weights for a set whose training examples have these labels, or nil if w
// is zero.
func ClassWeights(m Manifest, labels []int32, w job.ClassWeights, b *Balance) []float32 {
	return core.ClassWeights(m, labels, w, b)
}

// These are the size of a blob's pages in bytes, and the name in its manifest.
const (
	BlobPage = core.BlobPage
	BlobName = core.BlobName
)

// ErrBlobSize means that a blob's parts do not have the sizes that its reader expects.
var ErrBlobSize = core.ErrBlobSize

// A Blob is a list of byte strings, its parts, such as the weights that a job starts from.
type Blob = core.Blob

// NewBlob returns a blob that refers to the parts, which must not change.
func NewBlob(first []byte, others ...[]byte) (*Blob, error) { return core.NewBlob(first, others...) }

// OpenBlob returns the blob of a manifest.
func OpenBlob(m Manifest, get func(sha digest.Sum) ([]byte, error)) (*Blob, error) {
	return core.OpenBlob(m, get)
}

// Import makes a set from two splits.
func Import(about Manifest, train, test Split) (*Set, error) { return core.Import(about, train, test) }

// ImportInShards is like Import, with shards of at most this many bytes.
func ImportInShards(about Manifest, train, test Split, bytes int) (*Set, error) {
	return core.ImportInShards(about, train, test, bytes)
}

// DigitsManifest is the digest of the built-in set's manifest.
const DigitsManifest = core.DigitsManifest

// Digits returns the built-in set: 60,000 + 10,000 images that look like handwritten digits, 28×28, white
// on black as in MNIST.
func Digits() *Set { return core.Digits() }

// Examination is what an examination has found.
type Examination = core.Examination

// Finding is one kind of fault, with all its cases.
type Finding = core.Finding

// These are the kinds of findings.
const (
	FoundUnreadable      = core.FoundUnreadable
	FoundPartlyRead      = core.FoundPartlyRead
	FoundAcrossSplits    = core.FoundAcrossSplits
	FoundSharedGroups    = core.FoundSharedGroups
	FoundDifferentLabels = core.FoundDifferentLabels
	FoundWithinSplit     = core.FoundWithinSplit
	FoundUntrainedClass  = core.FoundUntrainedClass
	FoundUntestedClass   = core.FoundUntestedClass
	FoundTinyClass       = core.FoundTinyClass
	FoundImbalance       = core.FoundImbalance
	FoundOddSize         = core.FoundOddSize
	FoundLong            = core.FoundLong
	FoundBlank           = core.FoundBlank
	FoundOutlier         = core.FoundOutlier
	FoundAmbiguous       = core.FoundAmbiguous
)

// Case is one instance of a Finding: a group of duplicates, an image, a class or a file.
type Case = core.Case

// Located says which example an image is.
type Located = core.Located

// Imported describes the set that an import wrote.
type Imported = core.Imported

// Lazy is a set that loads a shard when one of its examples is needed.
type Lazy = core.Lazy

// Source provides the shards of a lazy set.
type Source = core.Source

// ExampleSource is a Source that can read one example for much less than a shard.
type ExampleSource = core.ExampleSource

// Lazily returns a set whose shards come from source.
func Lazily(ctx context.Context, m Manifest, limit int64, source Source) (*Lazy, error) {
	return core.Lazily(ctx, m, limit, source)
}

// Leaks counts the validation and test examples that are not independent of the training, besides exact
// duplicates.
type Leaks = core.Leaks

// These are the splits of a set.
const (
	Train = core.Train
	Test  = core.Test
	Val   = core.Val
)

// These limits keep a hostile manifest from making a process allocate memory without bound.
const (
	MaxManifestBytes = core.MaxManifestBytes
	MaxShardBytes    = core.MaxShardBytes
)

// Manifest describes a data set, including the digest of every shard.
type Manifest = core.Manifest

// Shard is one entry of a manifest: examples [First, First+Count) of a split.
type Shard = core.Shard

// ParseManifest reads the output of Canonical and accepts no other form.
func ParseManifest(canonical []byte) (Manifest, error) { return core.ParseManifest(canonical) }

// MaxNamesBytes limits a packed list of file names that comes from another process.
const MaxNamesBytes = core.MaxNamesBytes

// MaxResidentBytes is the maximum size of a set that FromShards holds in memory.
const MaxResidentBytes = core.MaxResidentBytes

// FromShards makes a set from shards.
func FromShards(m Manifest, get func(sha digest.Sum) ([]byte, error)) (*Set, error) {
	return core.FromShards(m, get)
}

// OpenBuiltin returns the built-in set.
func OpenBuiltin(want digest.Sum) (*Set, error) { return core.OpenBuiltin(want) }

// OpenShards makes a set from shards that source provides.
func OpenShards(ctx, life context.Context, m Manifest, window int, limit int64, source Source) (set *Set, lazy *Lazy, err error) {
	return core.OpenShards(ctx, life, m, window, limit, source)
}

// Options say how to read a set from files.
type Options = core.Options

// ValidationUnit is the total that Options.Validation refers to.
const ValidationUnit = core.ValidationUnit

// Order gives the training example at each position of an epoch.
type Order = core.Order

// NewOrder returns the order of the training examples of m in an epoch, from 0.
func NewOrder(m Manifest, window int, seed uint64, epoch int) Order {
	return core.NewOrder(m, window, seed, epoch)
}

// Overview says how a set's files were understood, so that a person can notice a wrong reading.
type Overview = core.Overview

// NumbersOf returns the Manifest.Numbers of a set for regression, even if only its shards have them. Do not
// change the result.
func NumbersOf(ctx context.Context, s *Set) ([]float64, error) {
	table, err := core.TargetsOf(ctx, s)
	return table.Numbers, err
}

// A Spread describes the values of a numeric target in the training examples.
type Spread = core.Spread

// A NamedValue is the value of a numeric target for one example.
type NamedValue = core.NamedValue

// Sample is a file and its classes.
type Sample = core.Sample

// Photos is a split whose images have their own sizes.
type Photos = core.Photos

// Photo is a decoded photo with the manifest's channels.
type Photo = core.Photo

// SideFor returns the shorter side that photos need for an input with a size: what its crop_pct needs, and
// at least 8/7 of its longer side, so that random crops are rarely enlarged.
func SideFor(in job.Input) int { return core.SideFor(in) }

// A Preparation converts a set's examples to a network's inputs, as a recipe requires.
type Preparation = core.Preparation

// NewPreparation returns the preparation for the set that m describes.
func NewPreparation(m Manifest, in job.Input, a job.Augment, seed uint64) (*Preparation, error) {
	return core.NewPreparation(m, in, a, seed)
}

// EvaluationOf returns a Preparation that needs no manifest, and cannot prepare examples for training.
func EvaluationOf(d job.Data, in job.Input, mean, deviation []float64) *Preparation {
	return core.EvaluationOf(d, in, mean, deviation)
}

// InputMoments describes a normalisation as (pixel ÷ 255 − mean) ÷ deviation, for each channel in the
// order of the network's input.
func InputMoments(m Manifest, in job.Input) (mean, deviation []float64, err error) {
	return core.InputMoments(m, in)
}

// ImageNetMoments returns the mean and the deviation of each channel that torchvision's pretrained
// networks expect.
func ImageNetMoments(channels int) (mean, deviation []float64, err error) {
	return core.ImageNetMoments(channels)
}

// Stage names a part of the work on a set's files, in words for a user.
type Stage = core.Stage

// These are the stages, in their order.
const (
	StageList       = core.StageList
	StageUnpack     = core.StageUnpack
	StageSizes      = core.StageSizes
	StageDecode     = core.StageDecode
	StageLabels     = core.StageLabels
	StageCopies     = core.StageCopies
	StageShard      = core.StageShard
	StageCheck      = core.StageCheck
	StageThumbnails = core.StageThumbnails
	StageCompare    = core.StageCompare
	StageDownload   = core.StageDownload
)

// Progress receives the progress of opening, importing or verifying a set.
type Progress = core.Progress

// ProgressFunc makes a function a Progress.
type ProgressFunc = core.ProgressFunc

// Resize returns an image at another size, as Pillow's Image.resize does with BILINEAR.
func Resize(pixels []byte, channels, height, width, toHeight, toWidth int) []byte {
	return core.Resize(pixels, channels, height, width, toHeight, toWidth)
}

// A Resizer is Resize for many images of one size, without allocations: call r.Resize(dst, src, work) with
// r.Work() words of work space.
type Resizer = core.Resizer

// NewResizer returns a Resizer between two sizes.
func NewResizer(height, width, toHeight, toWidth int) *Resizer {
	return core.NewResizer(height, width, toHeight, toWidth)
}

// Seen remembers the images that have trained, validated and tested a network's weights, so that they are
// recognised under other names, labels and sizes.
type Seen = core.Seen

// Split is a numbered list of labelled images.
type Split = core.Split

// Set is a data set: its manifest and its examples.
type Set = core.Set

// Warning is a caution about a set, such as an ambiguity that has not stopped the reading of its files.
type Warning = core.Warning

// Duplicates counts duplicates that leak across splits: validation and test examples whose stored image
// equals a training example's.
type Duplicates = core.Duplicates

// Builtin reports whether the set called name needs no files.
func Builtin(name string) bool { return core.Builtin(name) }

// NeedsFolder returns the error for a data set that is not built in and has no folder.
func NeedsFolder(name string) error { return core.NeedsFolder(name) }

// Shared opens sets for several workers in one process, which then share one copy of each.
type Shared = core.Shared

// NewShared returns a Shared whose sets come from source.
func NewShared(source ExampleSource) *Shared { return core.NewShared(source) }

// ErrMissing is wrapped by every error about content that a Store does not have, or has removed because it
// was damaged.
var ErrMissing = core.ErrMissing

// Store is a content-addressed store.
type Store = core.Store

// OpenStore opens the store in dir and creates missing folders.
func OpenStore(dir string) (*Store, error) { return core.OpenStore(dir) }

// A StoredExample is the place of an example's image in its shard (Offset and Size, in bytes), its Label,
// and the SHA-256 of that image (Sum).
type StoredExample = core.StoredExample

// ExamplesIn lists the examples in the bytes of a shard, whose digest the caller has checked.
func ExamplesIn(content []byte) ([]StoredExample, error) { return core.ExamplesIn(content) }

// Records provides the examples of a set one by one, as a worker fetches them.
type Records = core.Records

// FromRecords returns the set of a checked manifest, whose examples come from records.
func FromRecords(life context.Context, m Manifest, records Records) *Set {
	return core.FromRecords(life, m, records)
}

// PixelSums holds the exact sums of one channel's pixel values, 0 to 255, and of their squares, over the
// training examples.
type PixelSums = core.PixelSums

// Aside describes a hold-out split.
type Aside = core.Aside

// DigitsWithVal is the name of the built-in set once a validation split is set aside.
const DigitsWithVal = core.DigitsWithVal
