package job

import (
	"cmp"
	"reflect"

	"convoy/gradient"
	"convoy/internal/jobfacts"
)

// Facts are what Resolve knows besides the job file. They are plain data, which package internal/prepare and the
// driver in internal/prepare/resolve collect. A fact whose field is nil or empty is unknown, and the rules that depend
// on it do not apply.
type Facts struct {
	// Pending has the facts that the caller can still gather. Resolve stops at the first rule that needs one.
	Pending jobfacts.Need

	// SetKind says whether the data set has the user's own images. Without it, the rules go by the set's name.
	SetKind jobfacts.SetKind
	// Choice is the network that has won the comparison for a job whose model is auto.
	Choice *jobfacts.Choice

	// FindsWeights says that the caller will look for the job's weights, also for the pinned ones of its model.
	FindsWeights bool
	// WeightsAt is where the weights were found: an absolute path, or an address with a revision.
	WeightsAt string
	// Published is the config.json of the weights, if it describes the job's network.
	Published *jobfacts.Published
	// Module describes weights that were converted from PyTorch, and ModuleLayers are their layers.
	Module       *jobfacts.Module
	ModuleLayers []Layer
	// Run is the recipe with which Convoy has trained the weights. It is nil if they have a config.json.
	Run *Recipe
	// RunHasLogit says that the last of that recipe's layers turns one logit into the scores of two classes.
	RunHasLogit bool
	// WeightsUnmirrored says that Convoy has trained the weights, and without mirrored images.
	WeightsUnmirrored bool

	// Teacher identifies the teacher that was found. Its temperature is not used.
	Teacher *Teacher
	// TeacherSide is the length of the shorter side that the teacher needs in stored photos.
	TeacherSide int
	// Continues says that the job continues the state of a run, so it must keep that run's data set.
	Continues bool

	// Images is the data set as it was first read, and Splits is that set after its examples were divided.
	Images, Splits *OpenedSet
	// Update compares the data set with that of Run.
	Update *Update
	// Trainable says whether the job can be trained with each group of settings that it might inherit from
	// Run. The keys are those of jobfacts.Trace.InheritedGroup.
	Trainable map[string]bool
	// Symmetry decides whether a job with an effort mirrors its images, and MirroredClasses whether another
	// fine-tuning does.
	Symmetry        *jobfacts.Symmetry
	MirroredClasses *jobfacts.MirroredClasses
	// Harmful has those of File.Risks that the job must do without.
	Harmful jobfacts.Risks

	// Loaded identifies the initial values that were loaded for the job. A pointer to an empty Loaded says that
	// they are about to be loaded.
	Loaded *Loaded
	// Measures are those of a converted network, with its weights and on the job's images.
	Measures *jobfacts.ModuleMeasures
	// Normalisation has the normalisation and the order of colours that the weights were trained with.
	Normalisation *Input

	// EarlierDecision is the aim of the threshold of the model that the job updates, if that has one.
	EarlierDecision *EarlierDecision

	// Data describes the examples that the job trains on.
	Data *Data
	// Spelling has the classes that the job names, as the data set writes them.
	Spelling *Spelling
	// Plan has the job keys and values, such as batch=512, with which the machines of plan_for are fastest.
	Plan []string
	// Network describes the job's network, built for Data.
	Network *BuiltNetwork
}

// An OpenedSet is a data set that was read for a job. It is a part of Facts.
type OpenedSet struct {
	// Source has the job's data keys, completed so that they open the same set again.
	Source Source
	Data   Data
	// FromFiles says that the set was read from a folder of its own files, and not from an import.
	FromFiles bool
}

// Spelling has the classes that a job names, as its data set writes them. It is a part of Facts.
type Spelling struct {
	ClassWeights ClassWeights
	Positive     string
}

// A BuiltNetwork is what building a job's network shows. It is a part of Facts.
type BuiltNetwork struct {
	Layout []gradient.Tensor
	// Size has all facts except Symmetric.
	Size jobfacts.Facts
	// WithLogit replaces the job's layers, unless it is nil. If those end in one value, and the data has two
	// classes, it adds a layer that turns the value into the scores of both. For a multi-label module, it
	// lacks the final sigmoid.
	WithLogit []Layer
	// HeadStageFails says that the job has two stages, and that they do not fit the network.
	HeadStageFails bool
}

// Facts returns the facts with which the job was resolved.
func (f File) Facts() Facts {
	if f.origin == nil {
		return Facts{}
	}
	return f.origin.facts
}

// with returns the facts, updated by those that newer knows. None is pending in the result.
func (facts Facts) with(newer Facts) Facts {
	known, more := reflect.ValueOf(&facts).Elem(), reflect.ValueOf(newer)
	for i := range more.NumField() {
		if !more.Field(i).IsZero() {
			known.Field(i).Set(more.Field(i))
		}
	}
	facts.Pending = 0
	return facts
}

// data returns the description of the data set, or the zero value if it is unknown.
func (facts Facts) data() Data { return *cmp.Or(facts.Data, &Data{}) }
