package commands

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli/commands/jobcmd"
	"convoy/cmd/internal/cli/page"
	"convoy/cmd/internal/cli/serving"
	"convoy/internal/coordinator"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/internal/web/auth"
	"convoy/keys"
	"convoy/test/clustertest"
	"convoy/test/testkeys"
)

// browse gets a link, or posts a form to it. It follows no redirect.
func browse(t *testing.T, link string, form url.Values) *http.Response {
	t.Helper()
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	r, err := http.NewRequestWithContext(t.Context(), method, link, strings.NewReader(form.Encode()))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = answer.Body.Close() })
	return answer
}

func bodyOf(t *testing.T, answer *http.Response) string {
	t.Helper()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// pageCluster has keys, and a coordinator "front" that serves a page as `serve` does.
type pageCluster struct {
	*clustertest.Cluster
	t    *testing.T
	page string
	log  *observer.ObservedLogs // of front
}

func startPageCluster(t *testing.T) pageCluster {
	c := clustertest.Start(t, clustertest.Config{Replicas: 2, Workers: 1, Keys: true})
	core, log := observer.New(zap.DebugLevel)
	l := listeners(t)
	cfg := coordinator.Config{
		ID: "front", Cluster: clustertest.Name, Dir: t.TempDir(), Listener: l[0], RaftListener: l[1], Log: zap.New(core),
		Join: strings.Split(c.Addresses(), ","), NATS: []string{c.NATS.ClientURL()}, Keys: c.Authority.Key(keys.Coordinator, "front"),
	}
	var f serving.Flags
	var flags pflag.FlagSet
	f.Flags(&flags)
	c.Must(flags.Set("http", page.AnyPage), "set the flag")
	d, err := f.OpenPage(cfg)
	c.Must(err, "listen")
	cfg.Page = d.Page()
	server, err := coordinator.Open(cfg)
	c.Must(err, "open")
	ended := make(chan error, 1)
	go func() { ended <- serving.RunWithPage(t.Context(), server, cfg, d) }()
	t.Cleanup(func() { c.Must(<-ended, "serve") })
	p := pageCluster{c, t, cfg.Page.Url, log}
	p.as(clustertest.Admin, "cluster", "add", "front="+pair(l), "--wait")
	return p
}

func (c pageCluster) as(name string, args ...string) string {
	return command(c.t, append(args, "--addr", c.Addresses(), "--timeout", "1m", "--tls", filepath.Join(c.Authority.Dir, name))...)
}

func (c pageCluster) lead(id string) {
	c.Eventually(id+" leads", func(ctx context.Context) bool {
		s, err := c.Client.TransferLeader(ctx, id)
		return err == nil && s.Leader == id
	})
}

// printed returns the link of `job web --link`.
func (c pageCluster) printed(role keys.Role, name string, flags ...string) string {
	c.Authority.Key(role, name)
	return decode[jobcmd.LinksJSON](c.t, c.as(name, append([]string{"job", "web", "--link", "-o", "json"}, flags...)...)).Pages[0].Link
}

// signed returns a link that the command would refuse to print.
func (c pageCluster) signed(ring *keys.Ring, valid time.Duration) string {
	pass, _, err := ring.SignPass(valid, false)
	c.Must(err, "sign")
	return c.page + pass + "/"
}

const waitingJob = "model: lenet-relu\ndata: digits\nworkers: {min: 2}\n"

// shows waits until a view has a text or is refused.
func (c pageCluster) shows(link, text string) (shown bool) {
	c.Eventually("a view with "+text, func(context.Context) bool {
		answer := browse(c.t, link, nil)
		shown = strings.Contains(bodyOf(c.t, answer), text)
		return shown || answer.StatusCode == http.StatusForbidden
	})
	return shown
}

// try returns the actions that a link can do, judged by their effects.
func (c pageCluster) try(link, trained, waiting string) string {
	t := c.t
	var did []string
	if c.shows(link, trained) {
		did = append(did, "see")
	}
	if c.shows(link+"network?job="+trained, "<img") {
		did = append(did, "pictures")
	}
	name := "j" + strings.ToLower(rand.Text()[:16])
	browse(t, link+"submit", url.Values{"id": {name}, "file": {waitingJob + "name: " + name}})
	if s, err := c.Client.Status(t.Context(), name); err == nil {
		did = append(did, "submit:"+s.Owner)
	}
	browse(t, link+"pause?job="+waiting, url.Values{})
	if phase := c.Status(waiting).Phase; phase == api.Phase_PHASE_PAUSED || phase == api.Phase_PHASE_PAUSING {
		did = append(did, "pause")
	}
	if browse(t, link+"cancel?job="+waiting, url.Values{}); c.Status(waiting).Phase == api.Phase_PHASE_CANCELLED {
		did = append(did, "cancel")
	}
	return strings.Join(did, " ")
}

func TestPassesHaveTheRolesOfTheirKeys(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := startPageCluster(t)
	adasKey := c.Authority.Key(keys.User, "ada")
	ada := c.Dial(adasKey)
	submit := func(s client.Submission) string {
		s.RequestID = strings.ToLower(rand.Text())
		status, err := ada.Submit(t.Context(), s)
		c.Must(err, "submit")
		return status.Job
	}
	trained := submit(client.Submission{File: []byte(clustertest.Job(1, 1)), Data: clustertest.Small()})
	c.WaitDone(trained)
	owner, revoked := c.printed(keys.User, "ada"), c.printed(keys.Admin, "eve")
	stream := browse(t, revoked+"events", nil)
	c.Must(c.Client.Revoke(t.Context(), c.Authority.Revoked("eve")), "revoke")
	if bodyOf(t, stream); stream.StatusCode != http.StatusOK { // the revocation ends it
		t.Errorf("the stream before the revocation: %s", stream.Status)
	}

	passes := []struct{ name, link, may, refusal string }{
		{"none", c.page, "", "job web --link"},
		{"damaged", owner[:len(owner)-9] + "/", "", "incomplete"},
		{"expired", c.signed(adasKey, -time.Minute), "", "expired"},
		{"revoked", revoked, "", "revoked"},
		{"another authority's", c.signed(testkeys.New(t).Key(keys.Admin, "ada"), time.Hour), "", "another"},
		{"a worker's", c.signed(c.Authority.Key(keys.Worker, "lab"), time.Hour), "", "worker lab"},
		{"watch-only", c.printed(keys.User, "ada", "--watch-only"), "see pictures", ""},
		{"another user's", c.printed(keys.User, "bob"), "see submit:bob", ""},
		{"the owner's", owner, "see pictures submit:ada pause cancel", ""},
		{"an admin's", c.printed(keys.Admin, "root"), "see pictures submit:root pause cancel", ""},
	}
	for _, leader := range []string{"r1", "front"} {
		c.lead(leader)
		for _, p := range passes {
			if did := c.try(p.link, trained, submit(client.Submission{File: []byte(waitingJob)})); did != p.may {
				t.Errorf("leader %s, pass %s: did %q, want %q", leader, p.name, did, p.may)
			}
			if said := bodyOf(t, browse(t, p.link, nil)); !strings.Contains(said, p.refusal) {
				t.Errorf("pass %s: %q does not say %q", p.name, said, p.refusal)
			}
		}
	}
	if log := fmt.Sprint(c.log.All()); strings.Contains(log, owner[len(c.page):][:20]) {
		t.Error("the log has a pass")
	}
	if c.log.Filter(func(e observer.LoggedEntry) bool { return e.ContextMap()["by"] == "user ada" }).Len() == 0 {
		t.Error("the audit log does not name the visitor")
	}

	nobody, err := client.Dial(c.Addresses(), client.Options{Keys: c.Authority.Key(keys.Coordinator, "front"), OnBehalf: auth.Person})
	c.Must(err, "dial")
	if _, err := nobody.List(t.Context()); !strings.Contains(fmt.Sprint(err), "names no user") {
		t.Errorf("a call without a visitor: %v", err)
	}
	c.Must(nobody.Close(), "close")
}

func TestPageFlagsAreCheckedBeforeAnythingIsWritten(t *testing.T) {
	t.Parallel()
	taken, authority, dir := testenv.ListenReserved(t), testkeys.New(t), filepath.Join(t.TempDir(), "new")
	defer func() { _ = taken.Close() }()
	authority.Key(keys.Coordinator, "r1")
	values := strings.NewReplacer("DIR", dir, "TAKEN", taken.Addr().String(), "KEY", filepath.Join(authority.Dir, "r1"))
	for line, want := range map[string]string{
		"serve --store DIR --http TAKEN":                          "name a free host:port",
		"serve --store DIR --http 7075":                           "want host:port",
		"serve --store DIR --http 0.0.0.0:0":                      "--insecure",
		"serve --store DIR --http-url https://192.0.2.1":          "--insecure",
		"serve --store DIR --http-url http://127.0.0.1/;x":        "want a URL",
		"serve --store DIR --tls KEY --http-url http://192.0.2.1": "--http-plain",
		"serve --store DIR --http-cert DIR":                       "give both",
		"serve --store DIR --http-cert KEY --http-key KEY":        "name the PEM files",
		"train --out DIR --http TAKEN":                            "name a free host:port",
		"train --out DIR --web --http :0":                         "--insecure",
		"job web --addr TAKEN --watch-only":                       "needs --link and a cluster with keys",
		"job web --addr TAKEN --link --http :0":                   "leave out --http",
		"job web --addr TAKEN --link --tls KEY":                   "coordinator r1",
	} {
		args := strings.Fields(line)
		for i := range args {
			args[i] = values.Replace(args[i])
		}
		if code, _, stderr := ran(t, args...); code != 2 || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d and %q, want 2 and %q", line, code, stderr, want)
		}
		if _, err := os.Stat(dir); err == nil {
			t.Fatalf("%s made the folder", line)
		}
	}
}
