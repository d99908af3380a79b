//go:build long

// Package projects lets a user's project live through random events: photos and classes arrive, labels
// are corrected, and models are trained, continued, cross-validated, taught, evaluated and compared.
//
// The sets are class folders or tables, with patients or their own splits, and some are trained from Python.
//
// The test keeps its own account of the labels, and of the photos that have trained each model. It
// compares each run's list of images with that, recomputes each accuracy from `model predict`, checks
// that a caution appears exactly when its account says so, and runs every command that the output advises.
//
// frontends_test.go gives pairs of models to the terminal, JSON, the web UI and Python, which must say the same.
//
// `make projects` runs 100 seeds, and `make projects FIRST=17 SEEDS=1` repeats one.
package projects
