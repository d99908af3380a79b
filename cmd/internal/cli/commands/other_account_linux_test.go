package commands

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"convoy/client"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
)

// guest is a second account without root. The test's own process is the owner of the data.
type guest struct {
	t    *testing.T
	home string
}

// newGuest moves the test into a folder that the guest may enter. It has the private data set bars,
// and job.yaml.
func newGuest(t *testing.T) guest {
	skip.Long(t)
	if os.Geteuid() != 0 {
		t.Skip("only root can start a process as another account")
	}
	programs := testenv.BuildPrograms(t)
	joinsNothingYet(t)
	work, err := os.Getwd()
	g := guest{t, filepath.Join(work, "guest")}
	must(t, errors.Join(err, os.Chmod(filepath.Dir(work), 0o755), os.Chmod(work, 0o755), os.Chmod("bars", 0o700), os.Mkdir(g.home, 0o700), os.Chown(g.home, guestID, guestID)))
	for _, name := range []string{"coordinator", "worker"} {
		program, err := os.ReadFile(filepath.Join(programs, name))
		must(t, errors.Join(err, os.WriteFile(filepath.Join(g.home, name), program, 0o755), os.Chown(filepath.Join(g.home, name), guestID, guestID)))
	}
	return g
}

const guestID = 65534 // nobody

// command returns a line for the guest's shell.
func (g guest) command(ctx context.Context, line string) *exec.Cmd {
	c := exec.CommandContext(ctx, "/bin/sh", "-c", "exec env "+line)
	c.Dir, c.SysProcAttr = g.home, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: guestID, Gid: guestID}}
	c.Env = []string{"HOME=" + g.home, "TMPDIR=" + g.home, "PATH=" + g.home + ":/usr/bin:/bin", "COLUMNS=10000", client.AddressVariable + "=" + os.Getenv(client.AddressVariable)}
	return c
}

// run checks the outcome of a line and a part of its output, and returns the output.
func (g guest) run(line string, succeeds bool, want string) string {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), testenv.PatienceLimit)
	defer cancel()
	out, err := g.command(ctx, line).CombinedOutput()
	if (err == nil) != succeeds || !strings.Contains(string(out), want) {
		g.t.Errorf("%s: %v, want %q in: %s", line, err, want, out)
	}
	return string(out)
}

// getsNothingOf tries the commands that read or destroy a job, with and without TLS.
func (g guest) getsNothingOf(job string) {
	g.t.Helper()
	for _, variable := range []string{"", keys.InsecureVariable + "=true "} {
		for _, words := range []string{"job list", "job report " + job + " -o report.html", "job model " + job, "job web --link", "cluster backup backup.tar", "job delete --yes " + job, "token create"} {
			g.run(variable+"coordinator "+words, false, "coordinator token create --role user")
		}
	}
	g.run("coordinator healthcheck", true, "")
}

// readsNoFileIn looks for files that the guest can read, other than process IDs and locks.
func (g guest) readsNoFileIn(dirs ...string) {
	g.t.Helper()
	for _, dir := range dirs {
		_, err := os.Stat(dir)
		must(g.t, err)
		found := g.run("find ../"+dir+` ! -readable -prune -o -type f ! -name '*.pid' ! -name lock -print`, true, "")
		if found != "" {
			g.t.Errorf("the guest can read:\n%s", found)
		}
	}
}

func wantForbidden(t *testing.T, address string) {
	t.Helper()
	for _, path := range []string{"", "events", "report", "mistakes", "guessed/"} {
		if answer := browse(t, "http://"+address+"/"+path, nil); answer.StatusCode != http.StatusForbidden {
			t.Errorf("/%s without a link: %s", path, answer.Status)
		}
	}
}

func TestAnotherAccountGetsNothingFromServe(t *testing.T) {
	g := newGuest(t)
	c, raft, peer, profiles := newLocalCluster(t), testenv.ReserveAddress(t), testenv.ReserveAddress(t), testenv.ReserveAddress(t)
	runBeside(t, c.serve+" --raft-listen "+raft+" --pprof-listen "+profiles)
	runBeside(t, c.work+" --peer-listen "+peer)
	job := decode[runs.StatusJSON](t, typed(t, "job submit job.yaml --watch --timeout 2m -o json")).Job

	g.getsNothingOf(job)
	g.run(c.work+" --insecure", false, "needs a key")
	g.run(c.work, false, "another authority")
	g.getsNothingOf(job) // its worker has given it an authority of its own
	g.readsNoFileIn("convoy-data", "cache", "config")
	wantForbidden(t, c.page)
	g.run(`bash -c 'exec 3<>/dev/tcp/`+strings.Replace(profiles, ":", "/", 1)+`; printf "GET /debug/pprof/heap HTTP/1.0\r\n\r\n" >&3; cat <&3'`, true, "403 Forbidden")

	stranger, err := keys.Account{Config: filepath.Join(g.home, ".config", "convoy")}.Key(keys.Identity{Role: keys.Coordinator, Name: "r2"})
	must(t, err)
	config := stranger.Config()
	config.VerifyConnection = nil // the guest does not care whom it reaches
	for _, address := range []string{c.address, raft, peer} {
		conn, err := tls.Dial("tcp", address, config)
		must(t, err)
		if _, err := conn.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "bad certificate") {
			t.Errorf("%s with the guest's key: %v", address, err)
		}
		_ = conn.Close() // the server has hung up
	}
	typed(t, "job model "+job)
}

func TestAnotherAccountGetsNothingFromClusterUp(t *testing.T) {
	g := newGuest(t)
	t.Setenv(client.AddressVariable, testenv.ReserveAddress(t))
	clusterUp(t, "coordinator", "--workers", "1")
	job := decode[runs.StatusJSON](t, typed(t, "job submit job.yaml --watch --timeout 2m -o json")).Job
	g.getsNothingOf(job)
	for _, r := range decode[struct{ Replicas []struct{ Address string } }](t, typed(t, "cluster status -o json")).Replicas {
		g.run("coordinator job list --addr "+r.Address, false, "needs a key")
	}
	g.readsNoFileIn("convoy-cluster", "config")

	invitation := typed(t, "token create --role user")
	if !slices.Contains(strings.Fields(invitation), os.Getenv(client.AddressVariable)) {
		t.Errorf("the invitation lacks the one address that outlasts a restart: %s", invitation)
	}
	g.run(invitation, true, "logged in")
	g.run("coordinator job list", true, job)
	g.run("coordinator job model "+job, false, "belongs to")
}

func TestAnotherAccountGetsNothingFromTrainWeb(t *testing.T) {
	g := newGuest(t)
	training := runBeside(t, "coordinator train --web --http 127.0.0.1:0 --model lenet-relu --data bars --epochs 100000 --threads 1 --out run")
	link, err := url.Parse(training.prints(`http://\S+/\w+/`))
	must(t, err)
	if answer := browse(t, link.String(), nil); answer.StatusCode != http.StatusOK {
		t.Errorf("the owner's link: %s", answer.Status)
	}
	wantForbidden(t, link.Host)
	g.run("grep -rsl "+strings.Trim(link.Path, "/")+" ../run", false, "") // the link's secret is in no file
}

func TestAnotherAccountGetsNothingByTakingThePort(t *testing.T) {
	g := newGuest(t)
	for _, flag := range []string{"", " --insecure"} {
		c := newLocalCluster(t)
		squatter := start(t, func(ctx context.Context, r *running) error {
			server := g.command(ctx, c.serve+flag)
			server.Stdout, server.Stderr = r, r
			return server.Run()
		})
		typed(t, "healthcheck --timeout 2m")
		want := map[string]string{"": "needs a key", " --insecure": "may belong to another account"}[flag]
		refused(t, "coordinator job submit job.yaml", want)
		refused(t, c.work, "key") // this gives the owner an authority
		refused(t, "coordinator job submit job.yaml", want)
		if shards, _ := filepath.Glob("guest/convoy-data/data/*/*"); len(shards) > 0 {
			t.Errorf("the guest has received %v", shards)
		}
		if flag != "" {
			t.Setenv(keys.InsecureVariable, "true")
			typed(t, "job submit job.yaml")
			if shards, _ := filepath.Glob("guest/convoy-data/data/*/*"); len(shards) == 0 {
				t.Error("a guest that is trusted has received nothing")
			}
		}
		squatter.stop()
	}
}
