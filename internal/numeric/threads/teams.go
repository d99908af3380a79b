package threads

import (
	"sync"
	"sync/atomic"

	"convoy/internal/numeric/floats"
)

// A TeamJob is work whose items are independent, and consist of operations.
type TeamJob interface {
	// Item computes item i on the pool of a team. No two calls with the same team run at a time.
	Item(pool *Pool, team, i int)
}

// Teams divides the threads evenly into teams, at most one for each thread and item. Each team takes
// item after item, and its threads wait only for each other. When no item is left for a team, its
// threads join those that still work (see Begin). So neither a slow core nor an odd number of items
// leaves the others idle. Teams returns after the last item. If an item panics, Teams skips those that
// have not begun, and panics with the same value.
func (p *Pool) Teams(teams, items int, j TeamJob) {
	if teams = min(teams, items, len(p.members)); teams <= 1 {
		for i := range items {
			j.Item(p, 0, i)
		}
		return
	}
	p.claim()
	defer p.busy.Store(false)
	if p.crew == nil {
		p.crew = &crew{pool: p}
	}
	c := p.crew
	c.form(teams, items, j)
	defer c.disband()
	if p.trace != nil {
		p.trace.teams(c)
	} else {
		p.share(len(p.members), nil)
	}
}

// Begin is called between two operations. A team takes in its share of the threads that have nothing
// to do, so Threads can grow. A timed pool notes the name and phase of what follows.
func (p *Pool) Begin(name, phase string) {
	switch {
	case p.trace != nil:
		p.trace.begin(p, name, phase)
	case p.of != nil:
		p.members[0].compute()
		if p.of.spare.Load() > 0 {
			p.of.recruit(p)
		}
	}
}

// Delegate lets a team compute the runs of p, until it is called with nil. So an item can call code that
// knows only the whole pool. One team at a time may do so.
func (p *Pool) Delegate(team *Pool) {
	if team != p {
		p.deputy = team
	}
}

// A crew is the teams of a pool. The first member of a team leads it: it computes the items, and the
// others help with its runs.
type crew struct {
	pool  *Pool
	teams []*Pool
	job   TeamJob
	taken []atomic.Bool // by item
	left  atomic.Int64  // items that are not finished

	lock    sync.Mutex
	working int          // teams that have not broken up
	free    []*member    // of those that have
	spare   atomic.Int64 // the length of free
}

// form prepares a call of Teams.
func (c *crew) form(teams, items int, j TeamJob) {
	all := c.pool.members
	for c.teams = c.teams[:min(teams, cap(c.teams))]; len(c.teams) < teams; {
		c.teams = append(c.teams, nil)
	}
	for k, t := range c.teams {
		if t == nil {
			t = emptyPool()
			t.of, t.trace, t.members = c, c.pool.trace, make([]*member, 0, len(all))
			c.teams[k] = t
		}
		t.members = t.members[:0]
		for _, m := range all[k*len(all)/teams : (k+1)*len(all)/teams] {
			t.admit(m)
		}
	}
	c.job, c.taken, c.working, c.free = j, floats.Grown(c.taken, items), teams, floats.Grown(c.free, len(all))[:0]
	clear(c.taken)
	c.left.Store(int64(items))
	c.spare.Store(0)
}

// admit adds a member to a team whose gate is closed.
func (p *Pool) admit(m *member) {
	m.Index, p.members = len(p.members), append(p.members, m)
	m.team.Store(p)
}

// disband ends a call of Teams.
func (c *crew) disband() {
	c.job = nil
	for i, m := range c.pool.members {
		m.Index = i
	}
}

// serve runs a member until all items are finished.
func (c *crew) serve(m *member) {
	all := c.pool.members
	for k, t := range c.teams {
		if m == all[k*len(all)/len(c.teams)] {
			c.lead(t, k)
		}
	}
	m.rest()
	var t *Pool
	var seen uint64
	news := func() bool {
		return m.team.Load() != t || t != nil && t.opened(t.gate.Load(), seen) || c.left.Load() == 0
	}
	for c.left.Load() > 0 {
		if now := m.team.Load(); now != t {
			t, seen = now, 0
		}
		switch {
		case !c.pool.await(news):
			m.between.sleep(news)
		case t != nil:
			t.visit(m, &seen)
		}
	}
}

// lead computes items with team k until all are taken, and then breaks the team up. A team begins at
// the same item in every call, whose data may be in its caches.
func (c *crew) lead(t *Pool, k int) {
	for n := range c.taken {
		if i := (k*len(c.taken)/len(c.teams) + n) % len(c.taken); !c.taken[i].Load() && !c.taken[i].Swap(true) {
			c.compute(t, k, i)
		}
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	for _, m := range t.members {
		m.team.Store(nil)
	}
	c.working, c.free = c.working-1, append(c.free, t.members...)
	c.spare.Store(int64(len(c.free)))
}

// compute computes an item, unless another one has panicked. After the last it wakes all members.
func (c *crew) compute(t *Pool, k, i int) {
	defer func() {
		if v := recover(); v != nil {
			c.pool.failed.CompareAndSwap(nil, &taskPanic{v})
		}
		if c.left.Add(-1) == 0 {
			for _, m := range c.pool.members {
				m.between.wake()
			}
		}
	}()
	if c.pool.failed.Load() == nil {
		c.job.Item(t, k, i)
	}
}

// recruit gives a team free members, up to an even share of all.
func (c *crew) recruit(t *Pool) {
	c.lock.Lock()
	defer c.lock.Unlock()
	share := (len(c.pool.members) + c.working - 1) / c.working
	for len(t.members) < share && len(c.free) > 0 {
		last := len(c.free) - 1
		t.admit(c.free[last])
		c.free = c.free[:last]
	}
	c.spare.Store(int64(len(c.free)))
}
