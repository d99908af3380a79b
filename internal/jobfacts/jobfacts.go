// Package jobfacts has what the defaults of package job need to know about a network and its images.
// That package builds no network and reads no image, so others tell it, with job.File.Learn.
package jobfacts

// Facts are the same on every machine.
type Facts struct {
	Layers     int // that have weights
	Parameters int
	Normalised bool // the network has batch normalisation
	MinBatch   int  // the smallest batch for which Muon's update is a small part of a step
	Symmetric  bool // a mirrored image looks like another one of its class
}
