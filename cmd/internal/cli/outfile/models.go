package outfile

import (
	"cmp"
	"slices"

	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/internal/modelfile/onnx"
	"convoy/internal/modelfile/statefile"
	"convoy/job"
)

// This file says when a model may replace another file. Two exports are the same model if they have the
// weights of the same training state. Their formats and options may differ, because each can be exported
// from the other. A calibration or a decision threshold may be added, but not dropped or moved.

// What a replacement would lose. Each text completes "FILE …".
const (
	otherModel      = "has another model"
	lostThreshold   = "has a decision threshold that the new model lacks"
	movedThreshold  = "has another decision threshold"
	lostCalibration = "has a calibration that the new model lacks"
)

// The kinds of models. Checkpoint takes any checkpoint, so follow it with File.Expect.
var (
	Export     = Kind{name: "a network that Convoy exported", export: true, holds: isExport, loses: lostOfExportedFile}
	Checkpoint = Kind{name: "a checkpoint of Convoy", holds: isCheckpoint}
)

func isExport(path string) bool { return reading(onnx.Begins)(path) || checkpoint.IsExport(path) }

func isCheckpoint(path string) bool {
	_, err := checkpoint.Recipe(path)
	return err == nil
}

// CheckpointOf replaces only a state of the same recipe, up to the given step. Any other checkpoint may be
// the only copy of a trained model.
func CheckpointOf(recipeHash string, step uint64) Kind {
	return Kind{name: "an earlier checkpoint of this job", where: " with --out", loses: lostOfCheckpoint, holds: func(path string) bool {
		m, err := checkpoint.About(path)
		return err == nil && m.Precedes(recipeHash, step)
	}}
}

// ResultOf is the model of a job that has not trained yet. Training is deterministic, so a checkpoint of the same
// recipe is that result, or a state on the way to it. Only some jobs calibrate their result.
func ResultOf(r job.Recipe) Kind {
	calibrates := r.CrossValidates() || r.Decision.WantsThreshold()
	return Kind{name: "a checkpoint that this job would write again", loses: lostOfCheckpoint, holds: func(path string) bool {
		m, err := checkpoint.About(path)
		return err == nil && m.Recipe.Hash() == r.Hash() && (calibrates || !m.IsCalibrated())
	}}
}

// CalibrationOf is a calibrated export of a training state. If the user has asked for a decision threshold,
// that replaces the file's.
func CalibrationOf(state digest.Sum, thresholdGiven bool) Kind {
	kind := Export
	kind.name = "an export of this model"
	kind.holds = func(path string) bool {
		m := readModel(path)
		return isExport(path) && m != nil && m.Digest == state
	}
	if thresholdGiven {
		kind.loses = func(old, _ string) string { return lostOfEdits(old) }
	}
	return kind
}

// readModel returns nil unless a file has an intact model.
func readModel(path string) *modelfile.Model {
	m, err := statefile.WithFile(path, modelfile.ReadAny)
	if err != nil {
		return nil
	}
	return m
}

func lostOfExportedFile(oldPath, nextPath string) string {
	if sum := checksumAt(oldPath); sum != "" && sum == checksumAt(nextPath) {
		return ""
	}
	switch old, next := readModel(oldPath), readModel(nextPath); {
	case old == nil || next == nil:
		return "has a model that is damaged or edited"
	case old.Digest != next.Digest:
		return otherModel
	default:
		return cmp.Or(lostOfRule(old.Card.Rule(), next.Card.Rule()), lostOfEdits(oldPath))
	}
}

// lostOfEdits finds the edits that keep an export's weights, such as further nodes in an ONNX graph.
func lostOfEdits(path string) string {
	if len(recordedChecksums(path)) > 0 && !isUnedited(path) {
		return "has been edited"
	}
	return ""
}

// lostOfCheckpoint compares two checkpoints of one job. Thresholds that the training itself has chosen change
// from epoch to epoch, so only a calibration counts.
func lostOfCheckpoint(oldPath, nextPath string) string {
	old, _ := checkpoint.About(oldPath)   // the Kind has read it
	next, _ := checkpoint.About(nextPath) // a file of another release counts as uncalibrated
	if !old.IsCalibrated() {
		return ""
	}
	return lostOfRule(old.Card.Rule(), next.Card.Rule())
}

func lostOfRule(old, next card.Rule) string {
	switch {
	case old.Thresholds != nil && next.Thresholds == nil:
		return lostThreshold
	case old.Thresholds != nil && !slices.Equal(old.Thresholds, next.Thresholds):
		return movedThreshold
	case old.Calibrated && !next.Calibrated:
		return lostCalibration
	}
	return ""
}
