package target

import "fmt"

// A Feature is something that only some kinds have, or can be combined with.
type Feature int

// These are the features.
const (
	// Ranking means that the classes compete. Top-1 and top-5 accuracy and a confusion matrix need it.
	Ranking Feature = iota
	// Thresholds are chosen for each class on held-out examples.
	Thresholds
	// OwnLoss lets the last layer choose the loss, and give any range of values.
	OwnLoss
	// Classes can be counted, weighted, balanced, corrected, and sorted into folders.
	Classes
	// Probabilities can be smoothed, calibrated, taught, and drawn as a ROC curve.
	Probabilities
	// Mixing is mixup and cutmix.
	Mixing
	// Cropping means that a part of an image usually has the target of the whole. Without it, no default
	// crops, zooms, shifts or covers an image. The user still may.
	Cropping
)

// Has reports whether the kind has a feature.
func (k Kind) Has(f Feature) bool {
	_, lacks := k.traits().lacks[f]
	return !lacks
}

// Refuse returns nil if the kind has a feature. Otherwise its error has the cause and the remedy. asked is
// the key, flag or command with which the user has asked for the feature.
func (k Kind) Refuse(f Feature, asked string) error {
	if remedy, lacks := k.traits().lacks[f]; lacks {
		return fmt.Errorf("%s does not work with %s data: %s", asked, k.Adjective(), remedy)
	}
	return nil
}
