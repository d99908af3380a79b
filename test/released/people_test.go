//go:build released

package released

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/test/binaries"
	"convoy/internal/test/testports"
	"convoy/keys"
)

// invited is a release's cluster that was founded with --init. Its authority is the folder keys.
// Each computer has its own login: desk that of the admin root, and desktop that of the user ada.
type invited struct {
	*rolling
	old                 *release
	shared              string // the login command of users
	once, leaked, spare string // those of admins: used up, revoked and unused
}

// startInvited starts the coordinator a. The user eve has logged in on gone, and was evicted.
func startInvited(t *testing.T, old *release) *invited {
	r := &rolling{t: t, dir: t.TempDir(), addr: map[string]string{"a": testports.Address(t)}, args: map[string][]string{}, running: map[string]*exec.Cmd{}}
	c, bin := &invited{rolling: r, old: old}, old.programs
	write(t, r.dir, "job.yaml", longJob)
	c.run(bin, "desk", "keys init keys")
	c.launch("a", bin, "coordinator serve --init --authority keys --id a --store a --http off --listen "+r.addr["a"])
	c.once = c.run(bin, "desk", "token create --authority keys --role admin --uses 1 --advertise "+r.addr["a"])
	c.run(bin, "desk", c.once+" --name root --timeout 2m")
	var err error
	r.admin, err = keys.Open(filepath.Join(r.dir, "desk", "login"))
	must(t, err)
	r.client = r.dial(r.addr["a"])
	c.shared, c.leaked, c.spare = c.run(bin, "desk", "token create --role user"), c.run(bin, "desk", "token create --role admin"), c.run(bin, "desk", "token create --role admin")
	c.run(bin, "desk", "token revoke "+strings.Fields(c.leaked)[4])
	c.run(bin, "desktop", c.shared+" --name ada")
	c.run(bin, "gone", c.shared+" --name eve")
	c.run(bin, "desk", "cluster evict eve")
	return c
}

// launch starts a process. Without a line it repeats the last one.
func (c *invited) launch(id, bin, line string) {
	if line != "" {
		c.args[id] = strings.Fields(line)
	}
	c.running[id] = (&cluster{dir: c.dir, environment: []string{"CONVOY_CONFIG=config-" + id}}).process(c.t, bin, c.args[id][0], c.args[id][1:]...)
}

func (c *invited) stop(id string) {
	must(c.t, c.running[id].Process.Signal(syscall.SIGTERM))
	must(c.t, c.running[id].Wait())
}

// join adds a coordinator with a new token of the same program.
func (c *invited) join(id, bin, store string) {
	if c.addr[id] == "" {
		c.addr[id] = testports.Address(c.t)
	}
	c.launch(id, bin, c.run(bin, "desk", "token create --role coordinator")+" --http off --id "+id+" --store "+store+" --listen "+c.addr[id])
	votes := regexp.MustCompile(`(?m)^` + id + ` .* voter `)
	c.await("the vote of "+id, func() bool { return votes.MatchString(c.try(bin, "desk", "cluster status").stdout) })
}

// try runs a command with a computer's login.
func (c *invited) try(bin, computer, line string) said {
	args := append([]string{"CONVOY_CONFIG=" + computer, "GOMAXPROCS=1", filepath.Join(bin, "coordinator")}, strings.Fields(strings.TrimPrefix(line, "coordinator"))...)
	return ask(c.t, "", "env", c.dir, args...)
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

// exchangesTokens lets each program make tokens that the other one uses, at a leader.
func (c *invited) exchangesTokens(now, maker, leader string) {
	c.t.Helper()
	c.lead(maker)
	lines := map[string]string{}
	for name, bin := range map[string]string{"old": c.old.programs, "new": now} {
		lines[name+"_online"] = c.run(bin, "desk", "token create --role user")
		lines[name+"_offline"] = c.run(bin, "desk", "token create --role user --authority keys --advertise "+c.addr["b"])
	}
	c.lead(leader)
	for name, line := range lines {
		bin := now
		if strings.HasPrefix(name, "new") {
			bin = c.old.programs
		}
		c.run(bin, name+leader, line+" --name "+name+"_"+leader)
	}
	c.keepsOut(now, "is used up", "is revoked")
}

func (c *invited) keepsOut(now, usedUp, revoked string) {
	c.t.Helper()
	c.refuses(now, "stranger", c.once, usedUp)
	c.refuses(now, "stranger", c.leaked, revoked)
	c.refuses(now, "gone", "job list", "refuses this key")
}

// TestATokenClusterUpgrades replaces one process at a time, while a job of ada runs.
func TestATokenClusterUpgrades(t *testing.T) { since(t, 4, testATokenClusterUpgrades) }

func testATokenClusterUpgrades(t *testing.T, old *release) {
	now, c := binaries.Build(t), startInvited(t, old)
	c.join("b", old.programs, "b")
	c.join("c", old.programs, "c")
	c.client = c.dial(c.addr["a"] + "," + c.addr["b"] + "," + c.addr["c"])
	c.launch("w", old.programs, c.run(old.programs, "desk", "token create")+" --threads 1 --cache w")
	job := c.run(old.programs, "desktop", "job submit job.yaml --set epochs=1000")
	c.goesOn(job, "before the upgrade")
	upgrade := func(id string) {
		c.stop(id)
		c.launch(id, now, "")
		c.allBack()
		c.goesOn(job, "after the upgrade of "+id)
	}
	upgrade("a")
	c.exchangesTokens(now, "a", "c")
	if old.format < 5 {
		c.refuses(now, "desktop", "token create --name ada", "earlier release")
	}
	upgrade("b")
	c.exchangesTokens(now, "c", "b")
	upgrade("c")
	upgrade("w")

	c.keepsOut(now, "is used up", "is revoked")
	c.run(now, "second", c.spare+" --name boss")
	c.run(now, "other", c.shared+" --name bob")
	c.refuses(now, "other", "job cancel "+job, "belongs to ada")
	var personal said
	c.await("personal tokens", func() bool { personal = c.try(now, "desktop", "token create --name ada"); return personal.code == 0 })
	c.run(old.programs, "laptop", personal.stdout)
	c.run(old.programs, "laptop", "job cancel "+job)
	c.await("the end of the job", func() bool { return c.job(job).Phase.Ended() })
	t.Log(c.run(old.programs, "desktop", "job verify "+job)) // the release computes every step again

	want := trainAlone(t, old, c.dir, "--job", "job.yaml", "--set", "batch=2000")
	next := c.run(now, "laptop", "job submit job.yaml --set batch=2000")
	c.run(now, "desktop", "job watch "+next)
	if got := c.job(next).Digest; got != want.Digest || got == "" {
		t.Errorf("digest %s, the release gives %s", got, want.Digest)
	}
	c.run(now, "desk", "cluster backup new.tar")
	if old.format < 5 {
		c.refuses(old.programs, "desk", "cluster restore new.tar --check", "a newer release wrote it")
	}
}

// TestRestoringATokenCluster restores a backup that lacks the records of tokens and keys.
func TestRestoringATokenCluster(t *testing.T) { between(t, 4, 4, testRestoringATokenCluster) }

func testRestoringATokenCluster(t *testing.T, old *release) {
	now, c := binaries.Build(t), startInvited(t, old)
	c.join("b", old.programs, "b")
	c.run(old.programs, "idle", c.shared+" --name bob")
	job := c.run(old.programs, "desktop", "job submit job.yaml")
	c.run(old.programs, "desk", "job submit job.yaml --set name=of-b --tls b/key --addr "+c.addr["b"])
	c.run(old.programs, "desk", "cluster backup old.tar")
	c.stop("b")
	c.stop("a")

	s := c.try(now, "desk", "cluster restore old.tar --store restored")
	if s.code != 0 || !strings.Contains(s.stderr, "left out the records") || !strings.Contains(s.stderr, "`coordinator serve --init --store restored --authority DIR`") {
		t.Fatalf("the restore: %+v", s)
	}
	c.launch("a", now, "coordinator serve --init --store restored --authority keys --id a --http off --listen "+c.addr["a"])
	c.await("tokens", func() bool { return c.try(now, "desk", "token list").code == 0 })
	const unknown = "restored from a backup without the records"
	c.keepsOut(now, unknown, unknown)
	c.refuses(now, "stranger", c.spare, unknown)
	for name, flags := range map[string]string{"online": "", "offline": " --authority keys --advertise " + c.addr["a"]} {
		line := c.run(now, "desk", "token create --role user"+flags)
		c.refuses(now, name, line+" --name ada", "owns jobs")
		c.run(now, name, line+" --name "+name)
	}
	c.run(now, "laptop", c.run(now, "desktop", "token create --name ada"))
	c.run(now, "laptop", "job tag "+job+" mine")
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
	now, c := binaries.Build(t), startInvited(t, old)
	job := c.run(old.programs, "desktop", "job submit job.yaml")
	personal := c.run(old.programs, "desktop", "token create --name ada")
	c.run(old.programs, "desk", "cluster backup old.tar")
	c.stop("a")

	c.run(now, "desk", "cluster restore old.tar --store restored")
	c.launch("a", now, "coordinator serve --init --store restored --authority keys --id a --http off --listen "+c.addr["a"])
	c.await("tokens", func() bool { return c.try(now, "desk", "token list").code == 0 })
	c.keepsOut(now, "is used up", "is revoked")
	c.run(now, "other", c.shared+" --name bob")
	c.refuses(now, "other", "job cancel "+job, "belongs to ada")
	c.run(now, "laptop", personal)
	c.run(now, "laptop", "job cancel "+job)
}
