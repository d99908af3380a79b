// Package prepare prepares jobs: it opens the weights, the teacher and the data set that a job file names,
// and gathers the facts about them. It chooses no default. The rules of job.Resolve do that, and this
// package reaches them through a resolve.Resolution. Every command and package train prepare their jobs
// here, by the stages in stages.go, so a job means the same everywhere.
//
// The weights come first, because their config.json chooses the model and its input before the data
// set is opened. The web form has its own stages, which open no path (visitor.go).
//
// # Files
//
//	set_kind.go        tells the user's own images from the teaching sets
//	choice.go          compares the candidates of the model auto, through package auto
//	risks.go           validates the defaults of fine-tuning, likewise
//	data_facts.go      reads and divides the data set, in the steps that the resolver asks for
//	downloads.go       fills the cache of published weights, and advises the command for that
//	mirror.go          tests whether the images may be mirrored
//	inherit.go         describes the run that trained the weights
//	remembered.go      applies an earlier run's reading of the data
//	groups.go          keeps a run's groups
//	skipped.go         records the files that --skip-broken leaves out
//	corrections.go     chooses between the table of corrections and a run's record of them
//	untrained.go       says which images may test a run that starts from another
//	teacher.go         opens the teacher
//	taught.go          says which images may test a student
//	taught_earlier.go  does so for the teachers of earlier runs
//	folds.go           makes the jobs of a cross-validation's folds
//	compared.go        opens one set for two models
//	converted.go       describes and checks a translated PyTorch module
//
// # Corrections
//
// Corrections belong to the data set. Their table lies in the set's folder, so every command finds
// it. A job file records the corrections that it applied, because a cluster's job has no folder for
// a copy of the table. That limits their number.
package prepare
