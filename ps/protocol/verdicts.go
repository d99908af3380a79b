package protocol

import (
	"fmt"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/logs"
)

// quarantined takes a worker that computes wrongly out of the job: its results of this step
// are dropped, and it is given no more blocks. The log warns that its earlier results were
// not cross-checked.
func (l *leader) quarantined(id, reason string) {
	l.m.cfg.Quarantined.add(id, l.m.workers[id], reason)
	l.collect.drop(id)
	l.m.out.Log(logs.Event("worker quarantined", zap.Int("step", l.collect.step), zap.String("worker", id)),
		"step %d: %s is quarantined: %s. Test its machine's memory and processor and start it again; earlier steps used its results unchecked", l.collect.step, id, reason)
	l.replan()
}

// suspect ends the job: machines compute differently, and none can be shown to be wrong.
func (l *leader) suspect(evidence string) {
	l.log.suspect(l.collect.step, fmt.Sprintf("suspect at step %d: %s. Test the memory and processors of these machines, leave out the faulty one and submit the job again; "+
		"`coordinator job model %s` has the last checkpoint before that step", l.collect.step, evidence, l.m.job.ID))
}

// notFinite asks other workers to recompute a step whose result is not finite. If they
// have done so, it ends the job.
func (l *leader) notFinite() {
	t := l.collect.step
	if l.checks.doubt(false) {
		l.m.out.Log(logs.Event("a step is not finite", zap.Int("step", t)),
			"step %d: the gradient or the loss is not finite: other workers compute it too", t)
		return
	}
	l.log.fail(api.Cause_CAUSE_DIVERGED, "diverged at step %d: the gradient or the loss is not finite; lower the learning rate and submit again", t)
}

// recorded reports whether a sum of the whole step gives the chain that the log has.
func (l *leader) recorded(root *node) bool {
	want, known := l.inLog(l.collect.step)
	if !known || l.collect.allReduce {
		return false
	}
	g, finite := mean(l.m.keeper, root)
	return finite && string(want[:]) == string(g.Row.ChainNext)
}
