package commands

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"convoy/cmd/internal/cli/commands/clustercmd"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
)

// office is a cluster whose authority is the folder keys, and the computers of its people. The
// computer desk has the login of the admin root.
type office struct {
	t       *testing.T
	address string
	founder *running
}

func openOffice(t *testing.T) *office {
	skip.Long(t)
	joinsNothingYet(t)
	o := &office{t: t, address: testenv.ReserveAddress(t)}
	typed(t, "keys init keys")
	o.found("coordinator serve --init --authority keys --store a")
	o.on("desk", o.token("desk", "--authority keys --role admin --uses 1").Command+" --name root --timeout 2m")
	return o
}

func (o *office) found(line string) {
	o.founder = runBeside(o.t, line+" --id a --http off --worker --threads 1 --listen "+o.address)
}

// on runs a command with a computer's login.
func (o *office) on(computer, line string) string {
	o.t.Helper()
	o.t.Setenv(keys.ConfigVariable, computer)
	return typed(o.t, strings.TrimPrefix(line, "coordinator"))
}

func (o *office) refuses(computer, line, want string) {
	o.t.Helper()
	o.t.Setenv(keys.ConfigVariable, computer)
	refused(o.t, "coordinator "+strings.TrimPrefix(line, "coordinator"), want)
}

func (o *office) token(computer, flags string) clustercmd.CreatedTokenJSON {
	o.t.Helper()
	return decode[clustercmd.CreatedTokenJSON](o.t, o.on(computer, "token create -o json --advertise "+o.address+" "+flags))
}

// logsIn expects that the system's user ada gets a name.
func (o *office) logsIn(computer, line, want string) {
	o.t.Helper()
	o.t.Setenv("CONVOY_USER", "ada")
	if j := decode[clustercmd.LoginJSON](o.t, o.on(computer, line+" --timeout 2m -o json")); string(j.Role)+" "+j.Name != want {
		o.t.Fatalf("logged in as %s %s, want %s", j.Role, j.Name, want)
	}
}

func (o *office) trains(computer string) string {
	return decode[runs.StatusJSON](o.t, o.on(computer, "job submit job.yaml --watch --timeout 2m -o json")).Job
}

func (o *office) joins(line, store, address string) *running {
	return runBeside(o.t, line+" --http off --store "+store+" --listen "+address)
}

// awaits repeats a command of the admin until its output has a pattern.
func (o *office) awaits(line, pattern string) {
	o.t.Helper()
	o.t.Setenv(keys.ConfigVariable, "desk")
	for limit, again := time.After(testenv.PatienceLimit), time.Tick(50*time.Millisecond); ; {
		var out bytes.Buffer
		err := either(o.t.Context(), "coordinator "+line, &out, &out)
		if err == nil && regexp.MustCompile(pattern).Match(out.Bytes()) {
			return
		}
		select {
		case <-again:
		case <-limit:
			o.t.Fatalf("no %q from %s: %v\n%s", pattern, line, err, &out)
		}
	}
}

// restores restores a backup, and returns the command that it advises.
func (o *office) restores(store string) string {
	o.t.Helper()
	var out bytes.Buffer
	must(o.t, either(o.t.Context(), "coordinator cluster restore backup.tar --store "+store, &out, &out))
	advice := regexp.MustCompile("`(coordinator serve .*?)`").FindStringSubmatch(strings.Join(strings.Fields(out.String()), " "))
	if advice == nil || strings.Contains(out.String(), "has no --") {
		o.t.Fatalf("the restore advises:\n%s", &out)
	}
	return advice[1]
}

func TestAPersonHasSeveralComputers(t *testing.T) {
	o := openOffice(t)
	shared := o.token("desk", "--role user").Command
	o.logsIn("desktop", shared, "user ada")
	job := o.trains("desktop")
	download := "job model " + job + " --out model.safetensors"

	o.refuses("laptop", shared+" --name ada", "`coordinator token create --name ada`")
	o.logsIn("laptop", shared, "user ada_2")
	o.refuses("laptop", download, "belongs to ada")
	second, unused := o.token("desktop", "--name ada"), o.token("desktop", "--name ada")
	o.logsIn("laptop", second.Command, "user ada")
	o.on("laptop", download)
	o.awaits("token list", `ada +user +2 +yes`)
	o.logsIn("home", o.token("desk", "--name root").Command, "admin root")

	o.refuses("tablet", second.Command, "is used up (1 of 1 uses): get a new one from `coordinator token create --name ada`")
	o.refuses("tablet", unused.Command+" --name eve", "is for ada")
	o.refuses("desktop", "token create --name root", "may not make a token for")
	o.refuses("desktop", "token create --name ada --role admin", "may not make a token for admin ada")
	o.refuses("desk", "token create --name a", "coordinators")
	o.refuses("desk", "token create --name pc --role worker", "for people")
	o.refuses("desk", "token create --name Ada", "lower-case")
	o.refuses("desk", "token create --name ada --authority keys", "only a running cluster")
	o.refuses("desk", "cluster evict nobody", "there is no key")

	o.on("desk", "keys add keys user ada") // the cluster has no record of this key
	handMade := "job list --tls keys/ada --addr " + o.address
	o.on("desk", handMade)
	o.on("desk", "cluster evict ada")
	o.refuses("desk", handMade, "refuses this key")
	o.refuses("desktop", "job list", "refuses this key")
	o.refuses("laptop", "job list", "refuses this key")
	o.refuses("tablet", unused.Command, "is revoked")

	o.logsIn("namesake", shared, "user ada_3")
	o.refuses("tablet", shared+" --name ada", "owns jobs")
	o.refuses("desk", o.token("desk", "--role coordinator").Command+" --id ada --store b --listen "+testenv.ReserveAddress(t), "owns jobs")
	o.logsIn("desktop", o.token("desk", "--name ada").Command, "user ada")
	o.on("desktop", "job delete --yes "+job)
}

func TestRevokingAHandMadeKeyEndsWhatItMade(t *testing.T) {
	o := openOffice(t)
	o.on("desk", "keys add keys user ada")
	own := "--name ada --tls keys/ada --addr " + o.address
	o.refuses("desk", "token create "+own, "has no record")
	o.on("desk", "token enable keys")
	o.logsIn("laptop", o.token("desk", own).Command, "user ada")
	unused := o.token("laptop", "--name ada")
	o.on("desk", "keys revoke keys ada --addr "+o.address)
	o.refuses("laptop", "job list", "refuses this key")
	o.refuses("tablet", unused.Command, "is revoked")
}

func TestARestoreKeepsPeople(t *testing.T) {
	o := openOffice(t)
	shared, once, leaked := o.token("desk", "--role user --uses 3").Command, o.token("desk", "--authority keys --role admin --uses 1"), o.token("desk", "--authority keys --role admin")
	o.logsIn("desktop", shared, "user ada")
	o.logsIn("gone", shared+" --name eve", "user eve")
	o.logsIn("other", once.Command+" --name boss", "admin boss")
	o.on("desk", "token revoke "+leaked.Token)
	o.on("desk", "cluster evict eve")
	second := testenv.ReserveAddress(t)
	b := o.joins(o.token("desk", "--role coordinator").Command+" --id b", "b", second)
	o.awaits("cluster status", `(?m)^b .* voter `)
	job := o.trains("desktop")
	o.on("desk", "job submit job.yaml --set name=of-b --tls b/key --addr "+second)
	o.on("desk", "cluster backup backup.tar")
	later := o.token("desk", "--role user")
	o.logsIn("late", later.Command+" --name zoe", "user zoe")
	b.stop()
	o.founder.stop()
	rejoins := func(store string) {
		t.Helper()
		b = o.joins(o.token("desk", "--role coordinator").Command+" --id b", store, second)
		o.awaits("cluster status", `(?m)^b .* voter `)
		b.stop()
		o.founder.stop()
	}

	o.found(strings.Replace(o.restores("same"), "DIR", "keys", 1))
	o.awaits("token list", `ada +user +1 +yes`)
	o.on("desktop", "job model "+job+" --out model.safetensors")
	o.refuses("gone", "job list", "refuses this key")
	o.on("late", "job list")
	o.on("desk", "cluster evict zoe")
	o.refuses("late", "job list", "refuses this key")
	o.refuses("new", once.Command, "is used up")
	o.refuses("new", leaked.Command, "is revoked")
	o.refuses("new", later.Command, "after the backup")
	o.refuses("new", shared+" --name boss", "is taken")
	o.logsIn("third", shared, "user ada_2")
	o.refuses("new", shared, "is used up (3 of 3")
	o.logsIn("new", o.token("desk", "--authority keys --role user").Command, "user ada_3")
	rejoins("b2")

	o.found(strings.Replace(o.restores("fresh"), "--authority DIR", "", 1))
	o.on("desk", "logout")
	o.logsIn("desk", o.founder.prints(`coordinator login .*`), "admin ada_2")
	o.on("desktop", "logout")
	o.logsIn("desktop", o.token("desk", "--name ada").Command, "user ada")
	o.on("desktop", "job tag "+job+" mine")
	rejoins("b3")
}

func TestARestoreStartedWithoutItsAuthorityGetsItLater(t *testing.T) {
	o := openOffice(t)
	o.on("desk", "cluster backup backup.tar")
	o.founder.stop()
	o.restores("new")
	t.Setenv(keys.ConfigVariable, "server") // it must stay until the coordinator has read its account's keys
	plain := runBeside(t, "coordinator serve --store new --http off --listen "+o.address+" --nats-listen "+testenv.ReserveAddress(t))
	o.on("server", "job list --timeout 2m --addr "+o.address)
	o.refuses("stranger", "job list --addr "+o.address, "needs a key")
	plain.stop()
	line := "coordinator serve --store new --http off --authority keys --listen " + o.address
	const advice = "--init --id r1"
	refused(t, line+" --init", advice)
	runBeside(t, line+" "+advice)
	o.awaits("token list", `root +admin +1`)
}

func TestACoordinatorRejoinsWithoutItsFolder(t *testing.T) {
	o := openOffice(t)
	line, second, third := o.token("desk", "--role coordinator").Command, testenv.ReserveAddress(t), testenv.ReserveAddress(t)
	o.joins(line+" --id b", "b", second)
	c := o.joins(line+" --id c", "c", third)
	const votes = `(?m)^b .* voter .*\n(.*\n)*c .* voter +yes .* -$` // without a problem
	o.awaits("cluster status", votes)
	elsewhere := " --store d --listen " + testenv.ReserveAddress(t)
	o.refuses("desk", line+elsewhere+" --advertise "+third, "coordinator c runs at")
	o.refuses("desk", line+elsewhere+" --id c", "`coordinator cluster remove c`")
	for i, id := range []string{"", " --id c"} {
		c.stop()
		lost := "lost" + strings.Repeat("2", i)
		must(t, os.Rename("c", lost))
		o.refuses("desk", line+" --id d --store d --listen "+third, "take its place with --id c")
		c = o.joins(line+id, "c", third)
		o.awaits("cluster status", votes)
		o.refuses("desk", "job list --tls "+lost+"/key --addr "+o.address, "refuses this key")
	}
	o.on("desk", "cluster remove c")
	c.stop()
	o.refuses("desk", line+elsewhere+" --id c", "`coordinator cluster evict c`")
	o.on("desk", "cluster evict c")
	runBeside(t, line+elsewhere+" --id c --http off")
	o.awaits("cluster status", votes)
}
