//go:build released

package released

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/test/testenv"
	"convoy/keys"
)

// invited is a release's cluster that was founded with --init. Its authority is the folder keys.
// Each computer has its own login: desk that of the admin root, and desktop that of the user ada.
type invited struct {
	*rolling
	logins
}

// logins has commands with tokens.
type logins struct {
	Shared              string // for users
	Once, Leaked, Spare string // for admins: used up, revoked and unused
}

func newInvited(t *testing.T) *invited {
	return &invited{rolling: &rolling{t: t, dir: t.TempDir(), addr: map[string]string{"a": testenv.ReserveAddress(t)}, args: map[string][]string{}, running: map[string]*exec.Cmd{}}}
}

// found starts the coordinator a. The user eve has logged in on gone, and was evicted.
func (c *invited) found(bin string) {
	write(c.t, c.dir, "job.yaml", longJob)
	c.run(bin, "desk", "keys init keys")
	c.launch("a", bin, "coordinator serve --init --authority keys --id a --store a --http off --listen "+c.addr["a"])
	c.Once = c.run(bin, "desk", "token create --authority keys --role admin --uses 1 --advertise "+c.addr["a"]+longValid)
	c.run(bin, "desk", c.Once+" --name root --timeout 2m")
	c.connect()
	c.Shared = c.run(bin, "desk", "token create --role user"+longValid)
	c.Leaked = c.run(bin, "desk", "token create --role admin"+longValid)
	c.Spare = c.run(bin, "desk", "token create --role admin"+longValid)
	c.run(bin, "desk", "token revoke "+strings.Fields(c.Leaked)[4])
	c.run(bin, "desktop", c.Shared+" --name ada")
	c.run(bin, "gone", c.Shared+" --name eve")
	c.run(bin, "desk", "cluster evict eve")
}

// connect gives the test root's login.
func (c *invited) connect() {
	var err error
	c.admin, err = keys.Open(filepath.Join(c.dir, "desk", "login"))
	must(c.t, err)
	c.client = c.dial(c.addr["a"])
}

// storedPeople describes a stopped cluster whose backup is old.tar.
type storedPeople struct {
	Logins    logins
	Addresses map[string]string
	Job       string // belongs to ada
	Personal  string // her login command, since release 5
}

// recallInvited returns a release's stopped cluster. Before the backup, the release also runs more.
func recallInvited(t *testing.T, old *release, more func(c *invited, bin string)) (*invited, storedPeople) {
	c := newInvited(t)
	stored := recall(t, old, c.dir, func(old *built) storedPeople {
		c.found(old.programs)
		s := storedPeople{Logins: c.logins, Addresses: c.addr, Job: c.run(old.programs, "desktop", "job submit job.yaml")}
		if old.number >= 5 {
			s.Personal = c.run(old.programs, "desktop", "token create --name ada"+longValid)
		}
		if more != nil {
			more(c, old.programs)
		}
		c.run(old.programs, "desk", "cluster backup old.tar")
		for id := range c.running {
			c.stop(id)
		}
		return s
	})

	// The recorded ports may be taken, so logins and their commands get this run's ports.
	var pairs []string
	for id, recorded := range stored.Addresses {
		if c.addr[id] == "" {
			c.addr[id] = testenv.ReserveAddress(t)
		}
		pairs = append(pairs, recorded, c.addr[id])
	}
	move := strings.NewReplacer(pairs...).Replace
	rewrite(t, c.dir, "cluster.json", func(text []byte) []byte { return []byte(move(string(text))) })
	c.logins = stored.Logins
	for _, line := range []*string{&c.Shared, &c.Once, &c.Leaked, &c.Spare, &stored.Personal} {
		*line = move(*line)
	}
	c.connect()
	return c, stored
}

// reopen starts the coordinator a on a store.
func (c *invited) reopen(bin, store string) {
	c.launch("a", bin, "coordinator serve --init --authority keys --id a --http off --store "+store+" --listen "+c.addr["a"])
	c.await("tokens", func() bool { return c.try(bin, "desk", "token list").code == 0 })
}

// launch starts a process.
func (c *invited) launch(id, bin, line string) {
	c.args[id] = strings.Fields(line)
	c.running[id] = (&cluster{dir: c.dir, environment: []string{"CONVOY_CONFIG=config-" + id}}).process(c.t, bin, c.args[id][0], c.args[id][1:]...)
}

func (c *invited) stop(id string) {
	must(c.t, c.running[id].Process.Signal(syscall.SIGTERM))
	must(c.t, c.running[id].Wait())
}

// join adds a coordinator with a new token of the same program.
func (c *invited) join(id, bin, store string) {
	if c.addr[id] == "" {
		c.addr[id] = testenv.ReserveAddress(c.t)
	}
	c.launch(id, bin, c.run(bin, "desk", "token create --role coordinator")+" --http off --id "+id+" --store "+store+" --listen "+c.addr[id])
	votes := regexp.MustCompile(`(?m)^` + id + ` .* voter `)
	c.await("the vote of "+id, func() bool { return votes.MatchString(c.try(bin, "desk", "cluster status").stdout) })
}

// try runs a command with a computer's login.
func (c *invited) try(bin, computer, line string) said {
	return askWith(c.t, []string{"CONVOY_CONFIG=" + computer}, bin, "coordinator", c.dir, strings.Fields(strings.TrimPrefix(line, "coordinator"))...)
}

func (c *invited) run(bin, computer, line string) string {
	c.t.Helper()
	s := c.try(bin, computer, line)
	if s.code != 0 {
		c.t.Fatalf("%s on %s: %+v", line, computer, s)
	}
	return strings.TrimSpace(s.stdout)
}

func (c *invited) refuses(bin, computer, line, why string) {
	c.t.Helper()
	if s := c.try(bin, computer, line); s.code == 0 || !strings.Contains(s.stderr, why) {
		c.t.Errorf("%s on %s: want a refusal with %q: %+v", line, computer, why, s)
	}
}

func (c *invited) keepsOut(now, usedUp, revoked string) {
	c.t.Helper()
	c.refuses(now, "stranger", c.Once, usedUp)
	c.refuses(now, "stranger", c.Leaked, revoked)
	c.refuses(now, "gone", "job list", "refuses this key")
}

// TestRestoringATokenCluster restores a backup that lacks the records of tokens and keys.
func TestRestoringATokenCluster(t *testing.T) { between(t, 4, 4, testRestoringATokenCluster) }

func testRestoringATokenCluster(t *testing.T, old *release) {
	now := testenv.BuildPrograms(t)
	c, stored := recallInvited(t, old, func(c *invited, bin string) {
		c.join("b", bin, "b")
		c.run(bin, "idle", c.Shared+" --name bob")
		c.run(bin, "desk", "job submit job.yaml --set name=of-b --tls b/key --addr "+c.addr["b"])
	})

	s := c.try(now, "desk", "cluster restore old.tar --store restored")
	if s.code != 0 || !strings.Contains(s.stderr, "left out the records") || !strings.Contains(s.stderr, "`coordinator serve --init --store restored --authority DIR`") {
		t.Fatalf("the restore: %+v", s)
	}
	c.reopen(now, "restored")
	const unknown = "restored from a backup without the records"
	c.keepsOut(now, unknown, unknown)
	c.refuses(now, "stranger", c.Spare, unknown)
	for name, flags := range map[string]string{"online": "", "offline": " --authority keys --advertise " + c.addr["a"]} {
		line := c.run(now, "desk", "token create --role user"+flags)
		c.refuses(now, name, line+" --name ada", "owns jobs")
		c.run(now, name, line+" --name "+name)
	}
	c.run(now, "laptop", c.run(now, "desktop", "token create --name ada"))
	c.run(now, "laptop", "job tag "+stored.Job+" mine")
	c.run(now, "idle", "job list")
	c.run(now, "desk", "cluster evict ada bob")
	for _, computer := range []string{"desktop", "laptop", "idle"} {
		c.refuses(now, computer, "job list", "refuses this key")
	}
	c.join("b", now, "b2")
}

// TestRestoringTokenRecords restores a backup that has the records of tokens and keys.
func TestRestoringTokenRecords(t *testing.T) { since(t, 5, testRestoringTokenRecords) }

func testRestoringTokenRecords(t *testing.T, old *release) {
	now := testenv.BuildPrograms(t)
	c, stored := recallInvited(t, old, nil)
	c.run(now, "desk", "cluster restore old.tar --store restored")
	c.reopen(now, "restored")
	c.knowsPeople(now, stored.Job)
	c.run(now, "laptop", stored.Personal)
	c.run(now, "laptop", "job cancel "+stored.Job)
}

// TestStoredTokenCluster has the new programs take over the folder of a cluster with tokens.
func TestStoredTokenCluster(t *testing.T) { since(t, 4, testStoredTokenCluster) }

func testStoredTokenCluster(t *testing.T, old *release) {
	now := testenv.BuildPrograms(t)
	c, stored := recallInvited(t, old, nil)
	c.reopen(now, "a")
	c.knowsPeople(now, stored.Job)
	c.run(now, "second", c.Spare+" --name boss")
	c.run(now, "desktop", "job cancel "+stored.Job)
}

// knowsPeople checks the records of the tokens, and that ada owns a job.
func (c *invited) knowsPeople(now, job string) {
	c.t.Helper()
	c.keepsOut(now, "is used up", "is revoked")
	c.run(now, "other", c.Shared+" --name bob")
	c.refuses(now, "other", "job cancel "+job, "belongs to ada")
}
