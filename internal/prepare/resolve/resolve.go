// Package resolve completes a job file with its defaults, and checks that the job can be trained.
//
// The pure function job.Resolve chooses the defaults from facts about the dataset, the network and the
// pretrained weights. It stops at the first fact that it lacks. This package is its driver: it gathers that
// fact and calls job.Resolve again. Start reading at Resolution.Resolve in resolve.go.
//
// `train`, `job submit`, sweeps, folds and the coordinator all use this driver, so they get the same job and
// reject the same files with the same messages. The coordinator resolves a submitted job again, because
// clients in other languages do not resolve it. The driver itself gathers the facts that follow from the
// dataset's manifest: the class names, the network, and the settings for plan_for. Its callers add the facts
// that need weights or images.
//
// # Files
//
//	resolve.go        the driver
//	check.go          the checks of a complete job
//	classes.go        matching the class names in a job to those of the dataset
//	network.go        building the network, and the facts about it
//	low_rank.go       checking the job key low_rank against the network, and the note on what it saves
//	plan.go           the search for the fastest settings on the number of hosts in the job key plan_for
//	estimate.go       the estimate of a job's time, by which that search compares settings
//	explain.go        the notes that explain the defaults and the chosen settings to the user
//	reference_job.go  resolving other jobs with the facts of a trained job
//	costs.go          the work of each training stage, for progress bars and time estimates
//
// The tests are in the parent folder:
//
//	go test ./internal/cluster -run 'Resolve|Plan|Effort|Costs|ClassWeights|Default|Muon|LowRank'
package resolve

import (
	"maps"

	"convoy/internal/data/core"
	"convoy/internal/jobfacts"
	"convoy/job"
	"convoy/nn"
)

// A Resolution completes one job file with its defaults. It holds the file as the user wrote it, the facts
// known about its dataset and weights, and the latest result. To complete the job, add facts or Gatherers and
// call Resolve. A copy of a Resolution is independent of the original, so callers can try a fact on a copy.
type Resolution struct {
	Facts job.Facts
	// InSweep says that the job is a trial of a hyperparameter sweep. The notes for the user then leave out
	// the chosen values, which differ between trials.
	InSweep bool

	// File is the job with the defaults chosen so far, and Trace says which rule set each key.
	File  job.File
	Trace jobfacts.Trace
	// Recipe and Net are set once the job has been resolved and checked against a dataset.
	Recipe job.Recipe
	Net    *nn.Net

	userJobFile   job.File
	factGatherers map[jobfacts.Need]Gatherer
	// manifest describes the dataset that the job trains on. It is nil until
	// SetData is called.
	manifest *core.Manifest
	// recipeOfBuiltNet is the validated recipe (job configuration) from which the
	// network in Net was built.
	recipeOfBuiltNet job.Recipe
	// tuningResult holds the job's default and fastest settings for the
	// number of hosts in the job key plan_for. It is nil unless the job sets
	// that key.
	tuningResult *tuningResult
}

// A Gatherer looks up one fact that the defaults depend on, and stores it in r.Facts. When it is called,
// r.File is the job as far as it could be resolved without that fact.
type Gatherer func(r *Resolution) error

// NewResolution returns a Resolution for a job file as the user wrote it, with no facts yet.
func NewResolution(userFile job.File) Resolution {
	return Resolution{File: userFile, userJobFile: userFile}
}

// Job fills in the defaults of job file f for the dataset with manifest m, and returns the complete file and
// its recipe. It builds the network, so that a job that cannot be trained is rejected here and not on a
// worker. Errors begin with the position in the job file.
func Job(f job.File, m core.Manifest) (job.File, job.Recipe, error) {
	r := NewResolution(f)
	r.SetData(m)
	err := r.Resolve()
	return r.File, r.Recipe, err
}

// FillDefaultsUnchecked fills in the defaults of a job that will not be trained, from a mere description of its dataset.
// It builds no network and validates nothing.
func FillDefaultsUnchecked(f job.File, d job.Data) job.File {
	// job.Resolve cannot fail here, because only facts about pretrained
	// weights or plan_for cause errors, and none are passed
	resolved, _, _ := job.Resolve(f, job.Facts{Data: &d})
	return resolved
}

// FillDefaultsBeforeReadingImages fills in the defaults that are chosen before a job's images are read. It
// reads no images.
func FillDefaultsBeforeReadingImages(f job.File) job.File {
	// job.Resolve cannot fail here, because only facts about the job's
	// inputs cause errors, and none are passed
	resolved, _, _ := job.Resolve(f, job.Facts{Pending: jobfacts.NeedImages})
	return resolved
}

// Offer registers a function that can look up a fact. Resolve calls gather only if a default needs that fact.
func (r *Resolution) Offer(fact jobfacts.Need, gather Gatherer) {
	gatherers := map[jobfacts.Need]Gatherer{}
	maps.Copy(gatherers, r.factGatherers)
	gatherers[fact] = gather
	r.factGatherers = gatherers
	r.Facts.Pending |= fact
}

// SetData sets the dataset that the job trains on. After this call, Resolve also chooses the training
// defaults and validates the job.
func (r *Resolution) SetData(m core.Manifest) {
	r.manifest = &m
	r.Offer(jobfacts.NeedTrainable, (*Resolution).testInheritedSettings)
	r.Offer(jobfacts.NeedData, (*Resolution).gatherDataFacts)
	r.Offer(jobfacts.NeedPlan, (*Resolution).tuneForMachineCount)
	r.Offer(jobfacts.NeedNetwork, (*Resolution).gatherNetworkFacts)
}

// Resolve fills in the job's defaults. It calls job.Resolve repeatedly, and gathers each missing fact that
// the rules ask for. If SetData has been called, Resolve also checks that the job can be trained.
func (r *Resolution) Resolve() (err error) {
	for {
		if r.File, r.Trace, err = job.Resolve(r.userJobFile, r.Facts); err != nil {
			return err
		}
		need := r.Trace.Needs
		if need == 0 {
			break
		}
		r.Facts.Pending &^= need
		if err := r.factGatherers[need](r); err != nil {
			return err
		}
		// measurements can change the job's training length, so search again
		// for the settings that are fastest on the hosts in the job key
		// plan_for
		if need == jobfacts.NeedMeasures && len(r.Facts.Plan) == 0 {
			r.Facts.Pending |= jobfacts.NeedPlan
		}
	}
	if r.manifest == nil {
		return nil
	}
	return r.checkTrainable()
}

// checkTrainable builds the recipe and the network of a complete job. It returns an error if the job cannot
// be trained.
func (r *Resolution) checkTrainable() error {
	r.Recipe = r.File.Recipe(*r.Facts.Data)
	if err := r.buildNetwork(); err != nil {
		return err
	}
	if err := checkBatchAndPreprocessing(r.File, r.Recipe, r.Net, *r.manifest); err != nil {
		return err
	}
	r.Recipe = r.Recipe.WithFactors(r.Net.Layout())
	return checkLowRank(r.File, r.Recipe, r.Net.Layout())
}

// gatherDataFacts is the Gatherer for the facts in the dataset's manifest, such as its size and class names.
func (r *Resolution) gatherDataFacts() (err error) {
	d := r.manifest.ForRecipe()
	if err := checkStoredDataset(r.File, *r.manifest, d); err != nil {
		return err
	}
	r.Facts.Data = &d
	r.Facts.Spelling, err = canonicalClassSettings(r.File, r.manifest.NamesOfClasses())
	return err
}

// testInheritedSettings is the Gatherer that tests whether the job can be trained with the settings that
// it has inherited so far from an earlier model. job.Resolve asks for this once for each group of
// inherited settings.
func (r *Resolution) testInheritedSettings() error {
	_, _, err := Job(r.File, *r.manifest)
	answers := map[string]bool{r.Trace.InheritedGroup: err == nil}
	maps.Copy(answers, r.Facts.Trainable)
	r.Facts.Trainable = answers
	r.Facts.Pending |= jobfacts.NeedTrainable
	return nil
}
