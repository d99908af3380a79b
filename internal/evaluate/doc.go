// Package evaluate says how good a trained model is. It evaluates one model, compares two, and calibrates one.
//
// Each of these has two steps. First package scoring turns a model and a data set into scores. Then the scores
// become one result value, which already has its metrics, intervals, verdict and cautions. The terminal, JSON,
// Python, the web UI and reports only render that value, so they cannot disagree.
//
// It is not a public package, and can change at any time.
//
// # Files
//
// evaluator.go has the settings that all tasks share, and model.go what is known about a model. open.go
// completes a model whose job asks for a threshold.
//
// evaluate.go chooses and scores the images of an evaluation, and metrics.go derives the metrics from the scores.
// seen.go finds the images that a model has seen, which no figure may count.
//
// compare.go scores two models. compare_images.go chooses the images on which that is fair, and compare_folds.go
// pairs the held-out answers of cross-validations. compare_runs.go takes the images that two runs have stored instead
// of a folder. changes.go and changes_numbers.go test the differences, verdict.go decides,
// and changes_text.go words the verdict.
//
// calibrate.go calibrates a model: calibrate_fit.go fits the temperature, and calibrate_decision.go has the
// threshold of the positive class.
//
// save.go writes a run's model with its calibration, and export.go converts it for other programs.
//
// student.go compares a student with its teacher, and suspects.go writes the examples whose labels may be wrong.
//
// # Subpackages
//
//	scoring   scores a data set with a trained network
//	crossval  pools the held-out predictions of a cross-validation
//	cautions  says how far the figures of an evaluation can be trusted
//	runmodel  says what a model's run shows about that model
//	advice    says how to make a job learn, or run faster
package evaluate
