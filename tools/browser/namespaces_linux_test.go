package browser

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
)

// isolatedVariable is set in a test process that has its own network and mounts.
const isolatedVariable = "BROWSER_TEST_ISOLATED"

// isolated reports whether the test has its own namespaces. If not, it runs the test again in a process that has. All
// links and namespaces end with that process.
func isolated(t *testing.T) bool {
	if os.Getenv(isolatedVariable) != "" {
		return true
	}
	if _, err := exec.LookPath("ip"); err != nil || os.Geteuid() != 0 {
		t.Skip("network namespaces need root and iproute2")
	}
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), isolatedVariable+"=1")
	again.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	if output, err := again.CombinedOutput(); err != nil && again.Process == nil {
		t.Skipf("this machine allows no namespaces: %v", err)
	} else if err != nil {
		t.Errorf("%v:\n%s", err, output)
	}
	return false
}

func runIP(t *testing.T, format string, args ...any) {
	t.Helper()
	line := fmt.Sprintf(format, args...)
	if output, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
		t.Fatalf("ip %s: %v: %s", line, err, output)
	}
}

// bridgedMachines gives each name a network namespace. The test's own one has the bridge between them.
func bridgedMachines(t *testing.T, names ...string) (machines []*machine) {
	check(t, os.MkdirAll("/run/netns", 0o755))
	check(t, syscall.Mount("tmpfs", "/run/netns", "tmpfs", 0, ""))
	runIP(t, "link set lo up")
	runIP(t, "link add lan up type bridge")
	runIP(t, "address add 10.0.0.254/24 dev lan")
	for i, name := range names {
		host := fmt.Sprint("10.0.0.", i+1)
		runIP(t, "netns add %s", name)
		runIP(t, "link add name to-%s master lan up type veth peer name eth0 netns %[1]s", name)
		runIP(t, "-n %s address add %s/24 dev eth0", name, host)
		runIP(t, "-n %s link set lo up", name)
		runIP(t, "-n %s link set eth0 up", name)
		machines = append(machines, &machine{name: name, listen: host + ":7070", page: host + ":7075", prefix: []string{"ip", "netns", "exec", name}})
	}
	return machines
}

// browserAccepting opens a browser whose user has accepted the self-signed certificates of only some machines.
func browserAccepting(t *testing.T, machines ...*machine) *tab {
	var accepted []string
	for _, m := range machines {
		file := filepath.Join(m.store, "page.pem")
		pair, err := tls.LoadX509KeyPair(file, file)
		check(t, err)
		sum := sha256.Sum256(pair.Leaf.RawSubjectPublicKeyInfo)
		accepted = append(accepted, base64.StdEncoding.EncodeToString(sum[:]))
	}
	return openBrowser(t, []string{"https://10.0.0."},
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 10.0.0.*"),
		chromedp.Flag("ignore-certificate-errors-spki-list", strings.Join(accepted, ",")))
}

func TestAPageOutlivesTheLeadersMachine(t *testing.T) {
	t.Parallel()
	if !isolated(t) {
		return
	}
	machines, computes := bridgedMachines(t, "a", "b", "c"), []string{"--worker", "--threads", "1"}
	c := foundCluster(t, machines[0], computes...)
	c.join(computes, machines[1:]...)
	job := regexp.MustCompile(`lenet-relu-\w+`).FindString(c.run("job", "submit", jobFile(t, endless)))
	name := regexp.MustCompile(`leader (\w+)`).FindStringSubmatch(c.run("cluster", "status"))[1]
	leader := machines[slices.IndexFunc(machines, func(m *machine) bool { return m.name == name })]

	watcher, stranger := browserAccepting(t, machines...), browserAccepting(t, leader)
	watcher.visit(c.link(leader) + "?job=" + job)
	stranger.visit(c.link(leader) + "submit")
	stranger.typeText("# typed")
	const step = `parseInt(document.querySelector("#summary .minor dd")?.textContent)`
	watcher.until(`location.protocol == "https:" && ` + step + " > 0")
	watcher.knows(2)
	stranger.knows(2)

	// Without its link, the machine closes no connection, as after a loss of power.
	runIP(t, "-n %s link set eth0 down", leader.name)
	check(t, leader.Process.Kill())
	watcher.until(fmt.Sprintf("location.host != %q && location.search == %q && %s >= 0", leader.page, "?job="+job, step))
	watcher.until(step + " > 10 + " + watcher.value(step))
	watcher.click("#pause")
	watcher.shows("h1", "paus")

	stranger.shows("#connection", "accept its certificate")
	stranger.want(`[...document.querySelectorAll("#connection a")].filter(a => a.protocol == "https:").length`, "2")
	watcher.visit(stranger.value(`document.querySelector("#connection a").href`))
	watcher.showsText("# typed")
}
