package worker

import (
	"convoy/api"
	"convoy/internal/numeric/tree"
)

// sharing is what the machine knows of the features that its job's workers share.
type sharing struct {
	on         bool            // some stage has any
	last       Extracted       // the turn that ended last; its State is nil
	progress   *api.Extraction // while an extraction runs
	distrusted map[string]bool // incarnations that were quarantined
}

// extract takes the next turn of the stage's extraction before the worker computes step t, and
// reports whether one is due. A worker without nodes helps too, but needs no features itself.
// Between two turns the machine applies gradients, so it follows workers that do not wait.
func (m *Machine) extract(t int, hasNodes bool) bool {
	if !m.sharing.on {
		return false
	}
	x := Extract{Step: t, Stage: m.job.Recipe.StageAt(t).Index, State: m.keeper.State(), Differed: m.differed(), Download: hasNodes}
	if l := m.sharing.last; l.Over && l.Stage == x.Stage && l.Differed == x.Differed && (l.Download || !x.Download) {
		return false
	}
	m.computing, m.computeBegun = []tree.Node{{}}, m.out.Now
	m.out.Add(x)
	return true
}

func (m *Machine) extracted(ev Extracted) {
	ev.State = nil
	if ev.Progress != nil || ev.Over {
		m.sharing.progress = ev.Progress
	}
	m.sharing.last = ev
}

// distrust notes quarantined workers, whose features this one may have downloaded.
func (m *Machine) distrust(all []*api.Quarantined) {
	for _, q := range all {
		if m.sharing.on && len(m.sharing.distrusted) < maxRequests {
			m.sharing.distrusted[q.Incarnation] = true
		}
	}
}

// differed returns a number that changes whenever the cached features become suspect.
func (m *Machine) differed() int {
	n := m.differs + len(m.sharing.distrusted)
	if m.refetch {
		n-- // the current state is the last one that differed, not an earlier one
	}
	return n
}
