package core

import (
	"cmp"
	"strings"
	"sync"

	"convoy/internal/data/check"
	"convoy/internal/data/dataset"
)

// Stage names a part of the work on a set's files, in words for a user.
type Stage string

// These are the stages, in their order. A set passes only through those that
// its format needs.
const (
	StageList   Stage = dataset.StageList   // the total is unknown
	StageUnpack Stage = dataset.StageUnpack // the total is unknown
	StageSizes  Stage = dataset.StageSizes
	StageDecode Stage = dataset.StageDecode
	StageLabels Stage = "reading labels"
	StageCopies Stage = "looking for copies"
	stageFit    Stage = "fitting held-out photos"
	StageShard  Stage = "making shards"
	stagePack   Stage = "writing packs"
	StageCheck  Stage = "checking shards"

	StageThumbnails Stage = check.StageThumbnails // also when earlier images are recognised
	StageCompare    Stage = check.StageCompare

	StageDownload Stage = "downloading weights" // before a job's set is opened
)

const tryPrefix = "trying "

// StageTry is the stage in which the model auto cross-validates a network.
func StageTry(network string) Stage { return Stage(tryPrefix + network) }

// IsTrial reports whether the stage is a StageTry.
func (s Stage) IsTrial() bool { return strings.HasPrefix(string(s), tryPrefix) }

// Unit returns the noun, in the plural, that the stage counts.
func (s Stage) Unit() string {
	if s.IsTrial() {
		return "images"
	}
	return cmp.Or(map[Stage]string{
		StageUnpack: "bytes", StageDownload: "bytes", StageLabels: "examples", StageCopies: "examples",
		StageShard: "examples", stagePack: "examples", StageCheck: "shards", StageThumbnails: "examples", StageCompare: "examples",
	}[s], "files")
}

// Progress receives the progress of opening, importing or verifying a set.
type Progress interface {
	// Report is called often, by one goroutine at a time, and must return
	// quickly. total is 0 if it is unknown.
	Report(stage Stage, done, total int64)
}

// ProgressFunc makes a function a Progress.
type ProgressFunc func(stage Stage, done, total int64)

// Report calls f.
func (f ProgressFunc) Report(stage Stage, done, total int64) { f(stage, done, total) }

// begin reports the start of a stage to p, which may be nil. It returns a
// function that reports n more units and is safe for concurrent use.
func begin(p Progress, stage Stage, total int) (advance func(n int)) {
	if p == nil {
		return func(int) {}
	}
	var lock sync.Mutex
	var done int64
	p.Report(stage, 0, int64(total))
	return func(n int) {
		lock.Lock()
		defer lock.Unlock()
		done += int64(n)
		p.Report(stage, done, int64(total))
	}
}
