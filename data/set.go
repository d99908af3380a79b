package data

import (
	"convoy/internal/data/core"
	"convoy/job"
)

// Package core declares these types, and documents their fields and methods. They are named here
// because programs outside this module cannot import core.
type (
	// Set is a data set: its manifest and its examples.
	Set = core.Set
	// Manifest describes a data set, including the digest of every shard.
	Manifest = core.Manifest
	// Shard is one entry of a manifest: examples [First, First+Count) of a split.
	Shard = core.Shard
	// Options say how to read a set from files.
	Options = core.Options
	// Progress receives the progress of opening, importing or verifying a set.
	Progress = core.Progress
	// Imported describes the set that an import wrote.
	Imported = core.Imported
	// Examination lists the faults that Examine has found.
	Examination = core.Examination
	// A Preparation converts a set's examples to a network's inputs, as a recipe requires.
	Preparation = core.Preparation
	// A Blob is a list of byte strings, its parts, such as the weights that a job starts from.
	Blob = core.Blob
)

// These are the splits of a set.
const (
	Train = core.Train
	Test  = core.Test
	Val   = core.Val
)

// Digits returns the built-in set: 60,000 + 10,000 images that look like handwritten digits, 28×28, white
// on black as in MNIST.
func Digits() *Set { return core.Digits() }

// NewPreparation returns the preparation for the set that m describes.
func NewPreparation(m Manifest, in job.Input, a job.Augment, seed uint64) (*Preparation, error) {
	return core.NewPreparation(m, in, a, seed)
}
