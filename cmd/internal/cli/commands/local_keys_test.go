package commands

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"

	"convoy/client"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
)

// localCluster has the command lines of a coordinator and a worker on loopback.
type localCluster struct{ address, nats, page, serve, work string }

// newLocalCluster also points the test's commands to the cluster.
func newLocalCluster(t *testing.T) localCluster {
	c := localCluster{address: testenv.ReserveAddress(t), nats: testenv.ReserveAddress(t), page: testenv.ReserveAddress(t)}
	c.serve = "coordinator serve --listen " + c.address + " --nats-listen " + c.nats + " --http " + c.page
	c.work = "worker --nats nats://" + c.nats
	t.Setenv(client.AddressVariable, c.address)
	return c
}

func TestAnAccountSharesItsKeysWithoutAFlag(t *testing.T) {
	skip.Long(t)
	joinsNothingYet(t)
	t.Setenv("CONVOY_USER", "Ada.L")
	c := newLocalCluster(t)
	early, err := client.Dial(c.address, client.Options{Timeout: testenv.PatienceLimit}) // before there are keys
	must(t, err)
	defer func() { must(t, early.Close()) }()
	runBeside(t, c.work+" --id Lab_PC")
	server := runBeside(t, c.serve+" --id Node-A")
	if _, err := early.Cluster(t.Context()); err != nil || !early.Key().IsLocal() {
		t.Fatalf("the Go client has the key %v: %v", early.Key(), err)
	}
	job := decode[runs.StatusJSON](t, typed(t, "job submit job.yaml --watch --timeout 2m -o json"))
	if job.Phase != "finished" || job.Owner != "Ada.L" {
		t.Errorf("the job is %s, and belongs to %s", job.Phase, job.Owner)
	}
	link := strings.TrimSpace(typed(t, "job web --link --watch-only"))
	for url, want := range map[string]int{link: http.StatusOK, "http://" + c.page + "/": http.StatusForbidden} {
		if answer := browse(t, url, nil); answer.StatusCode != want {
			t.Errorf("%s: %s", url, answer.Status)
		}
	}
	must(t, os.WriteFile("invitation", []byte(typed(t, "token create --role user")), 0o600))

	t.Setenv(keys.ConfigVariable, "colleague")
	t.Setenv("CONVOY_USER", keys.AccountAdmin().Name)
	refused(t, "coordinator job list", "ask the cluster's owner for a token")
	typed(t, "healthcheck")
	refused(t, c.work, "token from that cluster's owner") // this gives the colleague an authority
	refused(t, "coordinator job list", "ask the cluster's owner for a token")
	typed(t, "healthcheck")
	name := keys.AccountAdmin().Name + "_2"
	if said := typed(t, "login "+c.address+" --token-file invitation"); !strings.Contains(said, "user "+name) {
		t.Errorf("the colleague must not get the name of the owner's key: %s", said)
	}
	typed(t, "job list")
	loggedIn, err := client.Dial(c.address, client.Options{})
	must(t, err)
	_, err = loggedIn.Status(t.Context(), job.Job)
	must(t, errors.Join(err, loggedIn.Close()))
	refused(t, "coordinator job model "+job.Job, "belongs to Ada.L")
	if _, _, said := ran(t, "job", "model", job.Job); strings.Contains(said, "download it with") {
		t.Errorf("the refusal advises the refused command: %s", said)
	}

	t.Setenv(keys.ConfigVariable, "config")
	typed(t, "cluster evict "+name)
	server.stop()
	runBeside(t, c.serve+" --id Node-A")
	typed(t, "job model "+job.Job+" --timeout 2m")
	t.Setenv(keys.ConfigVariable, "colleague")
	refused(t, "coordinator job list", "refuses this key")
}

func TestARestoredLocalClusterNeedsNoStepForTokens(t *testing.T) {
	skip.Long(t)
	joinsNothingYet(t)
	c := newLocalCluster(t)
	server := runBeside(t, c.serve)
	typed(t, "token create --role user --timeout 2m")
	typed(t, "cluster backup backup.tar")
	server.stop()
	code, _, advice := ran(t, "cluster", "restore", "backup.tar", "--store", "restored")
	if code != 0 || !strings.Contains(advice, "`coordinator serve --store restored`") || strings.Contains(advice, "token enable") {
		t.Errorf("exit code %d:\n%s", code, advice)
	}
	runBeside(t, c.serve+" --store restored")
	typed(t, "token create --role user --timeout 2m")
}

func TestAnAccountReachesItsOwnInsecureCluster(t *testing.T) {
	skip.Long(t)
	joinsNothingYet(t)
	c := newLocalCluster(t)
	runBeside(t, c.serve+" --insecure")
	runBeside(t, c.work)
	typed(t, "job submit job.yaml --watch --timeout 2m")
	refused(t, "coordinator job web --link --watch-only", "needs --link and a cluster with keys")
	if answer := browse(t, "http://"+c.page+"/", nil); answer.StatusCode != http.StatusOK {
		t.Errorf("the web UI: %s", answer.Status)
	}
}
