package protocol

import (
	"maps"
	"time"

	"convoy/api"
)

// An ending job may take endWithin to save its state, and a second more for each endBytes of
// memory that it takes on a coordinator. Then a disk is full or the state is lost, and the job
// ends with the checkpoint that it has.
const (
	endWithin = 10 * time.Second
	endBytes  = 50 << 20
)

// ending is the clock of an ending job. It runs on followers too, so a change of the leader does
// not restart it. It stands still while there is no leader.
type ending struct{ left time.Duration }

// limitEndings ends the jobs whose time to save their states is over.
func (d *Dispatcher) limitEndings(active []*api.JobRecord) {
	maps.DeleteFunc(d.endings, func(id string, _ *ending) bool { return d.cfg.FSM.Job(id).GetEnding() == nil })
	for _, r := range active {
		id := r.Submit.Job
		switch e := d.endings[id]; {
		case r.Ending == nil || d.role == roleLeaderless || d.cfg.rules.endlessEnd:
		case e == nil:
			d.endings[id] = &ending{endWithin + time.Duration(r.Submit.Needs.GetCoordinator()/endBytes)*time.Second}
		case e.left > 0:
			e.left -= min(d.out.Now-d.tickedAt, time.Second) // this process may have stood still
		case d.role == roleLeader:
			e.left = proposeAgain
			d.out.Add(Propose{endEntry(id)})
		}
	}
}

func endEntry(job string) *api.Entry {
	return &api.Entry{Body: &api.Entry_JobEnd{JobEnd: &api.JobEnd{Job: job}}}
}
