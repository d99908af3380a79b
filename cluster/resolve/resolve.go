// Package resolve drives job.Resolve: it gathers each fact that the resolver asks for, calls it again, and
// checks that the complete job can be trained.
//
// `train`, `job submit`, sweeps, folds and the coordinator all use this one driver, so they get the same
// job and reject the same files with the same messages. The coordinator resolves a submitted job again,
// because clients in other languages do not. The driver itself gathers the facts that follow from a
// manifest: the spelling of the classes, the built network and the plan. Its callers add those that need
// weights or images.
//
// # Files
//
//	resolve.go    the driver
//	check.go      the checks of a complete job
//	classes.go    how the data set writes the classes that a job names
//	network.go    what building the network shows
//	plan.go       the search for the settings that plan_for chooses
//	estimate.go   the estimate of a job's time, by which that search compares them
//	explain.go    the notes on the defaults and on the plan
//	precedent.go  other jobs, resolved with the facts of a trained one
//	costs.go      the work of each stage, from which progress bars and estimates follow
package resolve

import (
	"maps"

	"convoy/data/core"
	"convoy/internal/jobfacts"
	"convoy/job"
	"convoy/nn"
)

// A Resolution is a job as the user has typed it, the facts that are known about it, and the result of
// resolving the two. To complete the job, add facts or gatherers, and call Resolve. A copy of a Resolution is
// independent of the original, so callers can try a fact on one.
type Resolution struct {
	Facts job.Facts
	// InSweep says that the job is a trial of a sweep. Its notes then leave out the values, which differ between trials.
	InSweep bool

	// File and Trace are the last result of job.Resolve.
	File  job.File
	Trace jobfacts.Trace
	// Recipe and Net are set once the job has been resolved and checked for a data set.
	Recipe job.Recipe
	Net    *nn.Net

	typed     job.File
	gatherers map[jobfacts.Need]Gatherer
	manifest  *core.Manifest // nil until SetData
	built     job.Recipe     // the checked recipe that Net was built for
	plan      *planSearch    // nil unless the job has asked for a plan
}

// A Gatherer stores a fact in r.Facts. r.File is the job as far as it could be resolved without that fact.
type Gatherer func(r *Resolution) error

// Start returns the resolution of a job about which nothing is known yet.
func Start(typed job.File) Resolution { return Resolution{File: typed, typed: typed} }

// Job resolves a job for a data set that is known by its manifest, and returns the recipe. It builds the
// network, so that a job that cannot be trained is rejected here and not on a worker. Errors
// begin with the position in the job file.
func Job(f job.File, m core.Manifest) (job.File, job.Recipe, error) {
	r := Start(f)
	r.SetData(m)
	err := r.Resolve()
	return r.File, r.Recipe, err
}

// Unchecked resolves a job that will not be trained, for data that is only described. It builds no network.
func Unchecked(f job.File, d job.Data) job.File {
	resolved, _, _ := job.Resolve(f, job.Facts{Data: &d}) // only the facts about weights and plans can cause errors
	return resolved
}

// BeforeImages resolves a job as far as it is when its images are read, without reading them.
func BeforeImages(f job.File) job.File {
	resolved, _, _ := job.Resolve(f, job.Facts{Pending: jobfacts.NeedImages}) // only facts can cause errors
	return resolved
}

// Offer makes a fact pending. Resolve calls gather if a rule needs that fact.
func (r *Resolution) Offer(fact jobfacts.Need, gather Gatherer) {
	gatherers := map[jobfacts.Need]Gatherer{}
	maps.Copy(gatherers, r.gatherers)
	gatherers[fact] = gather
	r.gatherers = gatherers
	r.Facts.Pending |= fact
}

// SetData names the data set that the job trains on. From then on, Resolve chooses the defaults of training,
// and checks the job.
func (r *Resolution) SetData(m core.Manifest) {
	r.manifest = &m
	r.Offer(jobfacts.NeedTrainable, (*Resolution).tryTraining)
	r.Offer(jobfacts.NeedData, (*Resolution).describeData)
	r.Offer(jobfacts.NeedPlan, (*Resolution).searchPlan)
	r.Offer(jobfacts.NeedNetwork, (*Resolution).describeNetwork)
}

// Resolve resolves the typed job with the facts, after it has gathered those that the rules need.
func (r *Resolution) Resolve() (err error) {
	for {
		if r.File, r.Trace, err = job.Resolve(r.typed, r.Facts); err != nil {
			return err
		}
		need := r.Trace.Needs
		if need == 0 {
			break
		}
		r.Facts.Pending &^= need
		if err := r.gatherers[need](r); err != nil {
			return err
		}
		if need == jobfacts.NeedMeasures && len(r.Facts.Plan) == 0 { // they change the job's length, so a plan may pay after all
			r.Facts.Pending |= jobfacts.NeedPlan
		}
	}
	if r.manifest == nil {
		return nil
	}
	return r.check()
}

// check sets the recipe of a complete job, and returns an error if the job cannot be trained.
func (r *Resolution) check() error {
	r.Recipe = r.File.Recipe(*r.Facts.Data)
	if err := r.build(); err != nil {
		return err
	}
	if err := checkInput(r.File, r.Recipe, r.Net, *r.manifest); err != nil {
		return err
	}
	r.Recipe = r.Recipe.WithFactors(r.Net.Layout())
	return nil
}

// describeData gathers the facts that the manifest has.
func (r *Resolution) describeData() (err error) {
	d := r.manifest.ForRecipe()
	if err := checkStored(r.File, *r.manifest, d); err != nil {
		return err
	}
	r.Facts.Data = &d
	r.Facts.Spelling, err = spellingOf(r.File, r.manifest.NamesOfClasses())
	return err
}

// tryTraining finds out whether the job can be trained with the settings that it has inherited so far. The
// resolver asks this once for each group of settings.
func (r *Resolution) tryTraining() error {
	_, _, err := Job(r.File, *r.manifest)
	answers := map[string]bool{r.Trace.InheritedGroup: err == nil}
	maps.Copy(answers, r.Facts.Trainable)
	r.Facts.Trainable = answers
	r.Facts.Pending |= jobfacts.NeedTrainable
	return nil
}
