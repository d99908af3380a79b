package commands

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/cmd/internal/cli/commands/clustercmd"
	"convoy/cmd/internal/cli/joining"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

// trio is a cluster of three coordinators with tokens, and an admin's login.
type trio struct {
	t       *testing.T
	at      map[string]string
	running map[string]*running
}

const founds = "--init --authority keys --id a"

// startTrio gives the founder more flags.
func startTrio(t *testing.T, flags string) *trio {
	joinsNothingYet(t)
	c := &trio{t, map[string]string{"a": testenv.ReserveAddress(t), "b": testenv.ReserveAddress(t), "c": testenv.ReserveAddress(t)}, map[string]*running{}}
	typed(t, "keys init keys")
	c.start("a", founds+" "+flags)
	typed(t, "login "+c.at["a"]+" --timeout 2m --name root --token "+c.token("admin"))
	for _, id := range []string{"b", "c"} {
		c.start(id, "--id "+id+" --join "+c.at["a"]+" --token "+c.token("coordinator"))
	}
	c.await("three voters", func(s clustercmd.ClusterJSON) bool { return voters(s) == 3 })
	return c
}

func (c *trio) token(role string) string {
	return decode[clustercmd.CreatedTokenJSON](c.t, typed(c.t, "token create -o json --authority keys --role "+role)).Token
}

func (c *trio) start(id, flags string) *running {
	c.running[id] = runBeside(c.t, "coordinator serve --http off --store "+id+" --listen "+c.at[id]+" "+flags)
	return c.running[id]
}

func (c *trio) stop(ids ...string) {
	for _, id := range ids {
		c.running[id].stop()
	}
}

// await waits for a status of the login's cluster.
func (c *trio) await(what string, is func(clustercmd.ClusterJSON) bool) {
	c.t.Helper()
	for end := time.Now().Add(testenv.PatienceLimit); ; time.Sleep(100 * time.Millisecond) {
		var out bytes.Buffer
		err := either(c.t.Context(), "coordinator cluster status -o json", &out, &out)
		if err == nil && is(decode[clustercmd.ClusterJSON](c.t, out.String())) {
			return
		} else if time.Now().After(end) {
			c.t.Fatalf("no %s: %v\n%s", what, err, &out)
		}
	}
}

func (c *trio) awaitProblem(id, problem string) {
	c.t.Helper()
	c.await("problem of "+id+": "+problem, func(s clustercmd.ClusterJSON) bool {
		for _, r := range s.Replicas {
			if r.ID == id {
				return strings.Contains(r.Problem, problem)
			}
		}
		return false
	})
}

// awaitHealth waits until all three vote at their present addresses, and workers take part.
func (c *trio) awaitHealth(workers int) {
	c.t.Helper()
	c.await("healthy cluster", func(s clustercmd.ClusterJSON) bool {
		for _, r := range s.Replicas {
			if r.Problem != "" || r.Address != c.at[r.ID] {
				return false
			}
		}
		working := 0
		for _, w := range s.Workers {
			if w.Problem == "" {
				working++
			}
		}
		return voters(s) == 3 && s.Leader != "" && working >= workers
	})
}

func voters(s clustercmd.ClusterJSON) (n int) {
	for _, r := range s.Replicas {
		if r.Stage == "voter" && r.Reachable {
			n++
		}
	}
	return n
}

// awaitNote waits until the authority's folder names the other members, and returns that file.
func (c *trio) awaitNote() string {
	c.t.Helper()
	var notes []string
	c.await("note of the members", func(clustercmd.ClusterJSON) bool {
		notes, _ = filepath.Glob("keys/founded.*.json")
		return slices.ContainsFunc(notes, func(path string) bool {
			text, _ := os.ReadFile(path) // it is read again
			return bytes.Contains(text, []byte(c.at["b"])) && bytes.Contains(text, []byte(c.at["c"]))
		})
	})
	return notes[0]
}

// awaitLogged waits until the Raft logs of some coordinators have the present addresses of all. The status
// shows an address as soon as a member answers there, but the leader writes it later.
func (c *trio) awaitLogged(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		c.await("present addresses in the log of "+id, func(clustercmd.ClusterJSON) bool {
			var log []byte
			segments, _ := filepath.Glob(filepath.Join(id, rundir.Raft, "*.wal"))
			for _, path := range segments {
				content, _ := os.ReadFile(path) // it is read again
				log = append(log, content...)
			}
			for _, address := range c.at {
				if !bytes.Contains(log, []byte(address)) {
					return false
				}
			}
			return true
		})
	}
}

func TestAFounderWithoutItsFolder(t *testing.T) {
	skip.Long(t)
	c := startTrio(t, "")
	typed(t, "job submit job.yaml --set name=before")
	note := c.awaitNote()
	c.stop("a", "b", "c")
	must(t, os.RemoveAll("a"))
	c.start("a", founds)
	refused(t, "coordinator job list --timeout 3s", "no coordinator answered")
	c.start("b", "")
	c.start("c", "")
	c.awaitHealth(0)
	typed(t, "job status before --addr "+c.at["a"]+" --tls a/key")

	// Without the note it founds a cluster. The login refuses that, and b does not take itself for removed.
	c.stop("a", "b", "c")
	must(t, os.RemoveAll("a"))
	must(t, os.Remove(note))
	c.start("a", founds)
	typed(t, "job list --timeout 2m --addr "+c.at["a"]+" --tls "+c.keyOf("a"))
	refused(t, "coordinator job submit job.yaml", "belongs to another cluster than this key")
	refused(t, "coordinator login "+c.at["a"], "belongs to another cluster than this key")
	c.start("b", "--worker --threads 1")
	c.awaitProblem("a", "belongs to another cluster")
	refused(t, "coordinator job list --timeout 4s", "no coordinator") // b asks meanwhile whether it is a member
	c.start("c", "")
	typed(t, "job watch before --timeout 2m")
	if second := decode[clustercmd.ClusterJSON](t, typed(t, "cluster status -o json --tls a/key --addr "+c.at["a"])); len(second.Workers) > 0 {
		t.Errorf("the second cluster has the first one's workers: %+v", second.Workers)
	}

	// A new token takes the login there.
	typed(t, "login "+c.at["a"]+" --token "+c.token("admin"))
	refused(t, "coordinator job status before", "no job")
}

// keyOf waits for the key of a coordinator that has just been started.
func (c *trio) keyOf(id string) string {
	c.t.Helper()
	dir := filepath.Join(id, "key")
	for end := time.Now().Add(testenv.PatienceLimit); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if m, _ := joining.Load(dir); m != nil {
			return dir
		}
	}
	c.t.Fatal("no key of " + id)
	return ""
}

func TestATokenClusterMoves(t *testing.T) {
	skip.Long(t)
	c := startTrio(t, "")
	worker := runBeside(t, "worker --join "+c.at["a"]+" --token "+c.token("worker"))
	c.awaitHealth(1)

	c.stop("c")
	c.at["c"] = testenv.ReserveAddress(t)
	c.start("c", "")
	c.awaitHealth(1)

	c.stop("a", "b")
	c.at["a"], c.at["b"] = c.at["b"], c.at["a"]
	c.start("a", founds)
	c.start("b", "")
	c.awaitHealth(1)

	worker.stop()
	c.stop("a", "b", "c")
	for id := range c.at {
		c.at[id] = testenv.ReserveAddress(t)
	}
	runBeside(t, "worker --join "+c.at["c"])
	c.start("a", founds+" --join "+c.at["b"])
	c.start("b", "")
	c.start("c", "--join "+c.at["b"])
	refused(t, "coordinator job list", "`coordinator login ADDR`")
	typed(t, "login --timeout 2m "+c.at["c"])
	c.awaitHealth(1)
	typed(t, "job submit job.yaml --watch --timeout 2m")

	c.awaitLogged("a", "c")
	c.stop("a", "b", "c")
	c.start("a", founds)
	c.start("c", "")
	typed(t, "job list --timeout 2m")
}

func TestStatusShowsAnAddressOutOfReach(t *testing.T) {
	skip.Long(t)
	wrong := testenv.ReserveAddress(t)
	c := startTrio(t, "--advertise "+wrong)
	c.awaitProblem("a", "b and c cannot reach it at "+wrong)
	c.stop("a")
	c.start("a", founds+" --advertise "+c.at["a"])
	c.awaitHealth(0)

	c.stop("c")
	c.at["c"] = testenv.ReserveAddress(t)
	c.start("c", "--advertise "+wrong)
	c.awaitProblem("c", "cannot reach it at "+wrong)
	c.stop("c")
	c.start("c", "--advertise "+c.at["c"])
	c.awaitHealth(0)
}

func TestLoginsFollowARecovery(t *testing.T) {
	skip.Long(t)
	c := startTrio(t, "")
	typed(t, "job submit job.yaml --set name=before")
	c.stop("a")
	typed(t, "job tag before seen --timeout 2m") // so b has the job
	c.stop("c", "b")
	said := typed(t, "cluster recover --store b --yes")
	if said = strings.Join(strings.Fields(said), " "); !strings.Contains(said, "serve --store b`") || strings.Contains(said, "--peers") {
		t.Errorf("the advice does not fit a cluster with tokens: %s", said)
	}
	c.start("b", "")
	typed(t, "job status before --timeout 2m")

	c.stop("b")
	c.start("a", founds)
	c.start("c", "")
	typed(t, "job list --timeout 2m --tls a/key --addr "+c.at["a"])
	refused(t, "coordinator job list --addr "+c.at["a"], "as it was before a recovery")
	c.start("b", "")
	c.running["a"].prints("coordinator b at .* continues this cluster")
	c.running["c"].prints("coordinator b at .* continues this cluster")
}

func TestALoginKeepsAnAdminsKey(t *testing.T) {
	skip.Long(t)
	joinsNothingYet(t)
	c := &trio{t, map[string]string{"a": testenv.ReserveAddress(t)}, map[string]*running{}}
	typed(t, "keys init keys")
	c.start("a", founds)
	login := "login " + c.at["a"] + " --timeout 2m --token "
	refused(t, "coordinator login "+c.at["a"], "needs --token")
	typed(t, login+c.token("admin")+" --name root")
	refused(t, "coordinator "+login+c.token("user"), "logged in as admin root")
	typed(t, "token list")
	typed(t, login+c.token("user")+" --name ada --yes")
	refused(t, "coordinator token list", "may not call")
	typed(t, login+c.token("admin")+" --name second")
	typed(t, "cluster evict second --tls a/key")
	typed(t, login+c.token("user")+" --name bob") // a revoked key is no loss
}
