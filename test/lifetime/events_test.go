//go:build long

package lifetime

import (
	"slices"
	"strings"
	"time"

	"convoy/internal/lists"
	"convoy/internal/test/testenv"
)

func (w *world) loseFolder() {
	c := pick(w.random, w.coordinators)
	c.loseFolder()
	w.diagnose()
	c.start(c.usual)
}

// switchOff kills the coordinators, and sometimes the worker. It returns how to start each again.
func (w *world) switchOff() (starts []func()) {
	for _, c := range w.coordinators {
		c.kill()
		starts = append(starts, func() { c.start(c.usual) })
	}
	if w.chance(2) {
		w.worker.kill()
		starts = append(starts, func() { w.work(w.workerLine) })
	}
	w.diagnose()
	return starts
}

// boot starts machines in any order. Some are later than the time for which a new coordinator listens
// for its peers.
func (w *world) boot(starts []func()) {
	for i, start := range shuffled(w.random, starts) {
		if i > 0 {
			time.Sleep(pick(w.random, []time.Duration{0, 0, 200 * time.Millisecond, 1500 * time.Millisecond}))
		}
		start()
	}
}

func (w *world) cutPower() { w.boot(w.switchOff()) }

func (w *world) cutPowerAndLoseFolder() {
	i := w.random.IntN(len(w.coordinators))
	if founder := slices.IndexFunc(w.coordinators, func(c *coordinator) bool { return slices.Contains(c.usual, "--init") }); w.chance(2) && founder >= 0 {
		i = founder
	}
	starts := w.switchOff()
	w.coordinators[i].loseFolder()
	if w.chance(2) {
		starts[i]()
		starts = slices.Delete(starts, i, i+1)
		if r := w.admin.try("coordinator", "job", "list", "--timeout", "3s"); r.code == 0 {
			w.t.Fatalf("a coordinator with an empty folder answers for the cluster:\n%s", r.text)
		}
		w.diagnose()
	}
	w.boot(starts)
}

// move gives one, two or all coordinators new addresses, or each other's.
func (w *world) move() {
	movers := shuffled(w.random, w.coordinators)[:1+w.random.IntN(len(w.coordinators))]
	swap, first := len(movers) > 1 && w.chance(2), movers[0].address
	for i, c := range movers {
		c.kill()
		switch {
		case !swap:
			c.address = testenv.ReserveAddress(w.t)
		case i+1 < len(movers):
			c.address = movers[i+1].address
		default:
			c.address = first
		}
	}
	w.diagnose()
	var starts []func()
	for _, c := range movers {
		if c.usual = c.usual.with("--listen", c.address); len(movers) == len(w.coordinators) {
			c.usual = c.usual.with("--join", pick(w.random, w.others(c)).address)
		}
		starts = append(starts, func() { c.start(c.usual) })
	}
	if len(movers) == len(w.coordinators) && !swap {
		starts = append(starts, w.redirect)
	}
	w.boot(starts)
}

func (w *world) others(c *coordinator) []*coordinator {
	return lists.Where(w.coordinators, func(other *coordinator) bool { return other != c })
}

// redirect gives the worker an address after all have changed. Logins get it when they ask for one.
func (w *world) redirect() {
	w.allMoved = true
	w.work(line{"worker", "--join", pick(w.random, w.coordinators).address})
}

// replace replaces a coordinator that runs, or one that is lost.
func (w *world) replace() {
	old, lost := pick(w.random, w.coordinators), w.chance(2)
	if lost {
		old.kill()
		w.coordinators = w.others(old)
		w.admin.run(w.diagnosis("coordinator cluster remove " + old.id)...)
		w.serve(w.newCoordinator(), w.newToken("coordinator"))
	} else {
		w.serve(w.newCoordinator(), w.newToken("coordinator"))
		w.mend()
		w.coordinators = w.others(old)
		w.admin.run("coordinator", "cluster", "remove", old.id)
		old.awaitExit()
	}
	if w.chance(2) {
		w.admin.run("coordinator", "cluster", "evict", old.id)
		w.revokedKeys = append(w.revokedKeys, old.path(store, "key"))
	}
}

func (w *world) loseMajority() {
	survivor := pick(w.random, w.coordinators)
	lost := w.others(survivor)
	for _, c := range lost {
		c.kill()
	}
	recovery := w.diagnosis("coordinator cluster recover").filled("DIR", store)
	survivor.kill()
	next := survivor.run(w.advice(survivor.try(recovery...).text, "coordinator cluster recover")...).text
	if w.chance(2) {
		survivor.start(survivor.usual)
	} else {
		survivor.start(w.advice(next, "coordinator serve"))
	}
	invite := w.advice(next, "coordinator token create")
	w.awaitHealth(survivor)
	if returning := lost[:w.random.IntN(len(lost)+1)]; len(returning) > 0 {
		w.boot(lists.Map(returning, func(c *coordinator) func() { return func() { c.start(c.usual) } }))
		for _, c := range returning {
			if said := c.awaitExit(); !strings.Contains(said, "delete its data folder") {
				w.t.Fatalf("%s was left out, and stops without advice:\n%s", c.name, said)
			}
		}
	}
	joins := w.admin.token(invite...)
	for _, c := range lost {
		c.loseFolder()
		w.serve(c, joins)
	}
}

// restore loses all data folders after a backup, and sometimes the addresses or the authority too.
func (w *world) restore() {
	backup := w.admin.path("convoy.tar")
	w.admin.run("coordinator", "cluster", "backup", backup, "--overwrite") // the file may be from before a restore
	moved, withAuthority := w.chance(3), !w.chance(3)
	for _, c := range w.coordinators {
		if c.loseFolder(); moved {
			c.address = testenv.ReserveAddress(w.t)
		}
	}
	w.diagnose()
	founder := pick(w.random, w.coordinators)
	next := founder.run("coordinator", "cluster", "restore", backup, "--store", store).text
	serve := w.advice(next, "coordinator serve --init")
	var joins line
	if withAuthority {
		w.serve(founder, serve.filled("DIR", w.authority))
		w.awaitHealth(founder)
		if moved {
			w.allMoved = true
			w.work(line{"worker", "--join", founder.address})
			w.listJobs(w.admin)
		}
		joins = w.newToken("coordinator")
	} else {
		w.serve(founder, serve.without("--authority"))
		joins = w.admitAgain(founder, w.advice(next, "coordinator token create --name"))
	}
	for _, c := range w.others(founder) {
		w.serve(c, joins)
	}
}

// admitAgain gives the worker and the people keys of a founder's new authority. It returns the line for
// coordinators.
func (w *world) admitAgain(founder *coordinator, personal line) line {
	lines := founder.invitation()
	w.keepAuthority(founder.path(store, "authority"))
	w.work(lines.worker)
	w.admin.run(lines.admin...)
	for _, l := range w.logins {
		if l != w.admin {
			l.run(w.admin.token(personal.filled("NAME", l.person)...)...)
		}
	}
	return lines.coordinator
}

func (w *world) evict() { w.evictPerson(pick(w.random, w.users()).person) }

func (w *world) evictPerson(person string) {
	w.admin.run("coordinator", "cluster", "evict", person)
	w.logins = slices.DeleteFunc(w.logins, func(l *login) bool {
		if l.person == person {
			w.revokedKeys = append(w.revokedKeys, l.key())
		}
		return l.person == person
	})
}

// revokeToken revokes a new token, or one in a server's usual line.
func (w *world) revokeToken() {
	l := pick(w.random, []line{w.workerLine, pick(w.random, w.coordinators).usual, nil})
	type token struct {
		ID string `json:"token_id"`
	}
	if !slices.Contains(decode[[]token](w.admin.machine, "coordinator", "token", "list"), token{tokenID(l)}) {
		l = w.newToken(pick(w.random, []string{"user", "admin"}))
	}
	w.admin.run("coordinator", "token", "revoke", tokenID(l))
	w.revokedLines = append(w.revokedLines, l)
}

// tokenID returns the ID of a line's token, or "".
func tokenID(l line) string {
	if parts := strings.Split(l.value("--token"), "-"); len(parts) > 1 {
		return parts[1]
	}
	return ""
}

// logInAgain logs a person in on a second computer. The first try is with a token for everybody.
func (w *world) logInAgain() {
	first := pick(w.random, w.users())
	second := w.machine(first.user, first.user)
	refusal := second.ask(w.newToken("user").with("--name", first.person)...)
	added := w.logIn(second, first.token(w.advice(refusal.text, "coordinator token create --name")...))
	if added.person != first.person {
		w.t.Fatalf("the second login of %s is %s", first.person, added.person)
	}
}

// admitNamesake lets a stranger join whose user name is that of an evicted person.
func (w *world) admitNamesake() {
	gone := pick(w.random, w.users()).person
	w.evictPerson(gone)
	added := w.logIn(w.machine("stranger", gone), w.newToken("user"))
	for job, owner := range w.owners {
		if owner == added.person {
			w.t.Fatalf("the stranger is %s, who owns job %s", added.person, job)
		}
	}
	w.giveJob(added)
}
