// Package jobfacts has the plain types with which other packages talk to job.Resolve: what they have
// found out about weights, images and networks, which facts the resolver still needs, and the trace of
// its decisions. Facts are the same on every machine.
package jobfacts

// A Need is a set of facts that are costly to gather, so the resolver asks for each only if a rule
// depends on it. The names are those of the fields of job.Facts.
type Need uint

// These are the facts that the resolver asks for, in the order in which it does.
const (
	NeedSetKind Need = 1 << iota
	NeedChoice
	NeedImages
	NeedSplits
	NeedTrainable
	NeedSymmetry
	NeedData
	NeedMeasures
	NeedPlan
	NeedMirroredClasses
	NeedNetwork
)

// Facts are those that the defaults of Muon and of an effort depend on. A resolved job keeps them.
type Facts struct {
	Layers     int // that have weights
	Parameters int
	Normalised bool // the network has batch normalisation
	MinBatch   int  // the smallest batch for which Muon's update is a small part of a step
	Symmetric  bool // a mirrored image looks like another one of its class
}

// Published is what the config.json of pretrained weights says.
type Published struct {
	Model string
	Input []string // job keys with their values, such as input.resize=224
	// Exact says that the job must keep the crop of Input: it only predicts, or it trains a PyTorch module, whose
	// user will prepare images as that module's configuration or script says.
	Exact bool
}

// Module is a network that was converted from a PyTorch module.
type Module struct {
	ModuleConfig
	Name string // of its architecture, or "" if that is not a valid name for a job
}

// Symmetry is the result of the test whether training images may be mirrored.
type Symmetry struct {
	Symmetric bool
	// Directed names the class or target whose images differ most clearly from their mirror images, as
	// in `class "left"`. It is "" if the set is Symmetric, or has too few images to tell.
	Directed string
}

// MirroredClasses is the result of the search for two classes that are each other's mirror images.
type MirroredClasses struct {
	// Pair has the names of the two classes. It is nil if there are none, or if the set is Unread.
	Pair []string
	// Unread says that there was no search, because it would download a large data set.
	Unread bool
}

// Found reports whether there is such a pair. m may be nil.
func (m *MirroredClasses) Found() bool { return m != nil && m.Pair != nil }

// AutoModel is the value of model.name with which the network is chosen from the training images.
const AutoModel = "auto"

// FastNetwork is the name of the network that an effort builds, and the default name of its job. It is no value of
// model.name, because its layers depend on the effort and the images.
const FastNetwork = "fast"

// Choice is the network that a job with the AutoModel gets.
type Choice struct {
	// Model is a built-in model with pinned weights, or "" for the network that an effort trains from scratch.
	Model string
	// Side is the size of the model's square input. It is 0 for the network from scratch, whose effort chooses it.
	Side int
	// Effort is the effort whose recipe the network gets, or 0 for the defaults of fine-tuning.
	Effort int
}

// Risks is a set of defaults of fine-tuning that help on most data sets, but destroy the evidence on some. Trials on
// held-out training images decide whether a job keeps them.
type Risks uint

// These are the members of Risks.
const (
	CentreCrop  Risks = 1 << iota // an update inherits it from the earlier run
	RandomCrops                   // augment.resized_crop
	Flips                         // augment.flip
	Tuning                        // the stage in which layers of the backbone train
)
