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
