// Package cautions says how far the figures of an evaluation can be trusted. It has the cautions about a result,
// and the confidence intervals of its accuracy, sensitivity and specificity. Both depend on the same facts, such as
// the number of independent examples.
//
// Every command that prints a metric describes its evaluation as an [Evaluated], and passes it to [For]. [OfJobs]
// does so for the evaluations that jobs have stored. The package opens no run and scores no image.
//
// # Files
//
//	cautions.go   the type Caution, and model selection on the test split
//	evaluated.go  what is known about an evaluation, and the order of its cautions
//	classes.go    a classifier that is no better than one constant answer
//	numbers.go    the same for regression
//	sample.go     too few examples
//	leaks.go      evaluated examples that depend on the training
//	coverage.go   classes and images that the figures do not cover
//	settings.go   settings that may have harmed the result
//	stages.go     a stage that made the model worse
//	decision.go   the positive class and the decision threshold
//	inputs.go     the cautions that a client has found in the data, the weights and the settings
//	merged.go     the cautions of several jobs together
//	model.go      the kinds of cautions about a model itself, which package runmodel finds
//	replacing.go  what a model lacks of the one that it replaces
//	rates.go      sensitivity, specificity and their intervals
package cautions
