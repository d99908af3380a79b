package worker

import (
	"convoy/api"
	"convoy/internal/numeric/tree"
)

// featureSharingState is the state machine's view of the feature extraction, in which the job's workers
// together compute the outputs of frozen layers or of a teacher.
type featureSharingState struct {
	// enabled is true if the workers share the outputs of frozen layers or of a
	// teacher in at least one training stage of the job.
	enabled bool
	// lastExtraction is the result of the worker's last ExtractFeatures action,
	// without its pointer to the training state.
	lastExtraction FeaturesExtracted
	// progress is the progress of the running feature extraction, which the
	// worker's heartbeats report. It is nil while no extraction runs.
	progress *api.Extraction
	// quarantinedIncarnations holds the IDs of the worker processes that the
	// leader has excluded for wrong results.
	quarantinedIncarnations map[string]bool
}

// startExtractionIfNeeded issues an ExtractFeatures action if the cached
// outputs of frozen layers are incomplete for the given step, and reports
// whether it did. A worker without micro-batches to compute helps to extract,
// but downloads no features. The state machine applies gradients between two
// such actions, so it keeps up with workers that are already training.
func (m *Machine) startExtractionIfNeeded(step int, hasBlocks bool) bool {
	if !m.featureSharing.enabled {
		return false
	}
	action := ExtractFeatures{Step: step, TrainingStage: m.job.Recipe.StageAt(step).Index, State: m.trainState.State(), FeatureCacheGeneration: m.featureCacheGeneration(), NeedsAllFeatures: hasBlocks}
	last := m.featureSharing.lastExtraction
	samePass := last.TrainingStage == action.TrainingStage && last.FeatureCacheGeneration == action.FeatureCacheGeneration
	hasNeededFeatures := last.NeedsAllFeatures || !action.NeedsAllFeatures
	if last.Finished && samePass && hasNeededFeatures {
		return false
	}
	m.blocksInProgress, m.computeStartedAt = []tree.Node{{}}, m.outbox.Now
	m.outbox.Add(action)
	return true
}

func (m *Machine) handleFeaturesExtracted(ev FeaturesExtracted) {
	ev.State = nil
	if ev.Progress != nil || ev.Finished {
		m.featureSharing.progress = ev.Progress
	}
	m.featureSharing.lastExtraction = ev
}

// recordQuarantinedWorkers records the workers that the leader has quarantined for wrong results. This worker may
// have downloaded features from them, so each new entry invalidates the feature cache.
func (m *Machine) recordQuarantinedWorkers(quarantined []*api.Quarantined) {
	for _, q := range quarantined {
		if m.featureSharing.enabled && len(m.featureSharing.quarantinedIncarnations) < maxPostponedRequests {
			m.featureSharing.quarantinedIncarnations[q.Incarnation] = true
		}
	}
}

// featureCacheGeneration returns a number that changes whenever the cached features may be corrupt: after this
// worker's state differed from the leader's, and after a worker was quarantined.
func (m *Machine) featureCacheGeneration() int {
	n := m.stateMismatchCount + len(m.featureSharing.quarantinedIncarnations)
	if m.stateDiverged {
		// A mismatch with the leader's state invalidates the feature cache only
		// once the diverged state has been replaced.
		n--
	}
	return n
}
