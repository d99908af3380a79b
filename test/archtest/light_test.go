package archtest

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Users' programs link package infer, so it must not pull in the cluster, the readers of data sets,
// plots, gorgonia or the AWS SDK.
func TestInferIsLight(t *testing.T) {
	modules := []string{"convoy", "github.com/goccy/go-yaml", "github.com/klauspost/cpuid/v2", "github.com/zeebo/xxh3", "golang.org/x/image", "golang.org/x/sync", "golang.org/x/sys", "golang.org/x/text"}
	heavy := []string{"archive/tar", "archive/zip", "convoy/api", "convoy/checkpoint", "convoy/data", "convoy/internal/system/objects", "html/template", "net/http", "text/template"}
	out, err := exec.Command("go", "list", "-deps", "-f", "{{.ImportPath}} {{with .Module}}{{.Path}}{{end}}", "convoy/infer").Output()
	if err != nil || !strings.Contains(string(out), "convoy/nn convoy\n") {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		pkg, module, _ := strings.Cut(strings.TrimSpace(line), " ")
		if slices.Contains(heavy, pkg) || module != "" && !slices.Contains(modules, module) {
			t.Errorf("infer links %s", pkg)
		}
	}
}

// Models answer untrusted uploads, so the packages that serve them cannot start a converter or any other program.
func TestInferStartsNoProcess(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "convoy/infer", "convoy/infer/inferhttp").Output()
	if err != nil || !strings.Contains(string(out), "convoy/infer/inferhttp\n") {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	for _, starter := range []string{"os/exec", "convoy/internal/data/external"} {
		if strings.Contains(string(out), "\n"+starter+"\n") {
			t.Errorf("infer or inferhttp links %s", starter)
		}
	}
}

// The parameter server only stores shards. Parquet and the AWS SDK would slow the linking of
// every test program that imports it.
func TestParameterServerLinksNoReader(t *testing.T) {
	heavy := []string{"github.com/aws/", "github.com/parquet-go/", "github.com/suyashkumar/"}
	for _, light := range []string{"convoy/internal/data/core", "convoy/ps", "convoy/ps/protocol"} {
		out, err := exec.Command("go", "list", "-deps", light).Output()
		if err != nil || !strings.Contains(string(out), "convoy/internal/data/core\n") {
			t.Fatalf("go list %s: %v\n%s", light, err, out)
		}
		for _, prefix := range heavy {
			if strings.Contains(string(out), "\n"+prefix) {
				t.Errorf("%s links %s: import internal/data/core instead of data, and keep readers and S3 out of it", light, prefix)
			}
		}
	}
}

// A worker gets shards, and never a user's files.
func TestWorkerLinksNoReader(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "convoy/cmd/worker").Output()
	if err != nil || !strings.Contains(string(out), "convoy/internal/data/core\n") {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	if strings.Contains(string(out), "\nconvoy/internal/data/formats\n") || strings.Contains(string(out), "\ngithub.com/suyashkumar/") {
		t.Error("the worker links the readers of data sets: import internal/data/core instead of data")
	}
}

// Each of these libraries slows the linking of every test program that imports it.
func TestHeavyLibrariesStayOut(t *testing.T) {
	const cli = "convoy/cmd/internal/cli/"
	for library, packages := range map[string][]string{
		"github.com/nats-io/nats-server/": {cli + "follow", cli + "parts", cli + "commands/jobcmd", cli + "commands/modelcmd", "convoy/cmd/worker", "convoy/internal/lab/..."},
		"github.com/aws/":                 {"convoy/client", "convoy/internal/lab/chaos", "convoy/internal/lab/local"},
	} {
		out, err := exec.Command("go", append([]string{"list", "-f", "{{.ImportPath}} {{.Deps}}"}, packages...)...).Output()
		if err != nil {
			t.Fatalf("go list %v: %v", packages, err)
		}
		for line := range strings.Lines(string(out)) {
			if pkg, deps, _ := strings.Cut(line, " "); strings.Contains(deps, library) {
				t.Errorf("%s links %s: move the code that it needs into a lighter package", pkg, library)
			}
		}
	}
}
