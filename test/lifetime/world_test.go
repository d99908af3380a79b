//go:build long

package lifetime

import (
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/test/testenv"
)

// world is a cluster, and the truth about it.
type world struct {
	*site
	random  *rand.Rand
	jobFile string

	coordinators []*coordinator // the members
	named        bool           // whether they get --id
	authority    string         // the folder with a copy of it
	identity     string         // as of the last check
	origin       string         // of the cluster's identity
	worker       *machine
	workerLine   line
	admin        *login
	logins       []*login // the admin's too
	revokedKeys  []string // their folders
	revokedLines []line   // with revoked tokens
	job          string   // the one that runs
	allowance    uint64   // the step that it may have reached
	paused       bool
	owners       map[string]string // by job
	allMoved     bool              // since the last check, so logins may need an address
}

// store is the data folder within a coordinator's home.
const store = "data"

type coordinator struct {
	*machine
	address  string
	id       string // in the cluster, as of the last check
	usual    line
	restarts int // since the last check, after it has exited
}

type login struct {
	*machine
	person string // the name in the cluster
}

func (w *world) chance(oneIn int) bool { return w.random.IntN(oneIn) == 0 }

func (w *world) newCoordinator() *coordinator {
	c := &coordinator{machine: w.machine("c", "convoy"), address: testenv.ReserveAddress(w.t)}
	w.coordinators = append(w.coordinators, c)
	return c
}

// serve adds a coordinator's own flags to a printed line, and starts it. That is its usual line from
// then on.
func (w *world) serve(c *coordinator, printed line) {
	c.usual = printed.with("--store", store).with("--listen", c.address)
	if w.named {
		c.usual = c.usual.with("--id", c.name)
	}
	c.start(c.usual)
}

func (c *coordinator) loseFolder() {
	c.kill()
	c.note("%s loses its folder", c.name)
	c.must(os.RemoveAll(c.path(store)))
}

// invitation has the lines by which others join a new cluster.
type invitation struct{ coordinator, worker, admin, user line }

var joinLine = regexp.MustCompile(`(?m)^ *(coordinator|worker) .*--token cv1-.*\n`)

// invitation waits for the lines that `serve --init` prints.
func (c *coordinator) invitation() invitation {
	var lines []string
	c.await("the lines of serve --init", func() error {
		lines = joinLine.FindAllString(c.printed(), -1)
		return unless(len(lines) == 4, "it has printed %d", len(lines))
	})
	return invitation{parse(lines[0]), parse(lines[1]), parse(lines[2]), parse(lines[3])}
}

// token runs a `token create`, and returns the line that it prints.
func (m *machine) token(l ...string) line { return parse(m.run(l...).stdout) }

func (w *world) newToken(role string) line {
	return w.admin.token("coordinator", "token", "create", "--role", role)
}

// found sets up the cluster in one of the two ways of the guides.
func (w *world) found() {
	w.named = w.chance(2)
	founder := w.newCoordinator()
	var lines invitation
	if w.chance(2) {
		founder.run("coordinator", "keys", "init", "authority")
		w.keepAuthority(founder.path("authority"))
		offline := func(role string) line {
			return founder.token("coordinator", "token", "create", "--authority", "authority", "--advertise", founder.address, "--role", role)
		}
		w.serve(founder, parse("coordinator serve --init --authority authority"))
		lines = invitation{offline("coordinator"), offline("worker"), offline("admin"), offline("user")}
	} else {
		w.serve(founder, parse("coordinator serve --init"))
		lines = founder.invitation()
		w.keepAuthority(founder.path(store, "authority"))
	}
	w.serve(w.newCoordinator(), lines.coordinator)
	w.serve(w.newCoordinator(), lines.coordinator)
	w.admin = w.logIn(w.machine("admin", "boss"), lines.admin)
	w.mend()
	w.worker = w.machine("w", "convoy")
	w.worker.env = []string{"CONVOY_FAILPOINT=slow:" + slowStep}
	w.work(lines.worker)
	w.giveJob(w.logIn(w.machine("bob", "bob"), lines.user))
	w.job = w.submit(w.logIn(w.machine("ada", "ada"), lines.user))
}

// keepAuthority copies the authority's folder to a safe place, as `cluster backup` advises.
func (w *world) keepAuthority(dir string) {
	w.authority = w.machine("safe", "boss").path("authority")
	w.must(os.CopyFS(w.authority, os.DirFS(dir)))
}

// work starts the worker with a line, which is its usual one from then on.
func (w *world) work(l line) {
	w.workerLine = l
	w.worker.start(l)
}

func (w *world) logIn(m *machine, l line) *login {
	added := &login{m, decode[struct{ Name string }](m, l...).Name}
	w.logins = append(w.logins, added)
	return added
}

func (w *world) submit(by *login, flags ...string) string {
	job := decode[struct{ Job string }](by.machine, append(line{"coordinator", "job", "submit", w.jobFile}, flags...)...).Job
	w.owners[job] = by.person
	return job
}

// giveJob makes a person the owner of a job that takes no worker.
func (w *world) giveJob(to *login) {
	to.run("coordinator", "job", "cancel", w.submit(to, "--set", "workers.min=2"))
}

// users returns the logins besides the admin's. If all are evicted, another person joins.
func (w *world) users() []*login {
	if len(w.logins) == 1 {
		w.giveJob(w.logIn(w.machine("cy", "cy"), w.newToken("user")))
	}
	return lists.Where(w.logins, func(l *login) bool { return l != w.admin })
}

func (w *world) addresses() []string {
	return slices.Sorted(slices.Values(lists.Map(w.coordinators, func(c *coordinator) string { return c.address })))
}

// atPresentAddresses returns a printed line with the present addresses in place of its own.
func (w *world) atPresentAddresses(l line) line {
	l = slices.Clone(l)
	l[max(slices.Index(l, "--join"), slices.Index(l, "login"))+1] = strings.Join(w.addresses(), ",")
	return l
}
