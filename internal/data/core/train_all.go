package core

import (
	"errors"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
)

// A script may train on all its examples. A job still needs something to evaluate, so the test split of such
// a set repeats some training examples (Manifest.TrainAll). Those are neither further images nor leaks, so
// the account, the list of images and the searches for duplicates leave that split out. Package internal/runs
// gives each result on it a caution.

// maxRepeatedForTest bounds the time that each epoch spends on figures that say nothing about new images.
const maxRepeatedForTest = 1000

var errNothingHeldOut = errors.New("its script trains on all examples, so none can be set aside: leave out --validation, or give validation= a share in Python")

// repeatForTest gives a set a stratified sample of its training examples as its test examples.
func repeatForTest(files *dataset.Set) {
	files.Test = split.Selected(files.Train, stratifiedSample(files.Train.Labels, files.Targets.Table, maxRepeatedForTest))
}

// distinct returns the sizes of the splits, without test examples that repeat training examples.
func (m Manifest) distinct() dataset.Counts {
	if m.TrainAll {
		return dataset.Counts{Train: m.Train}
	}
	return m.counts()
}

func (m Manifest) checkTrainAll() error {
	holdsOut := m.Val > 0 || m.Validation != nil
	if m.TrainAll && holdsOut {
		return errors.New("all examples train, but some are held out")
	}
	return nil
}
