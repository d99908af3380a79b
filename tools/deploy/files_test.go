// Package deploy checks the files of ../../deploy against Kubernetes' types, each other, and
// the programs in ../../bin. `make manifests` builds those and runs it.
package deploy

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	autoscaling "k8s.io/api/autoscaling/v2"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

const top = "../../"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func check(t *testing.T, holds bool, format string, args ...any) {
	t.Helper()
	if !holds {
		t.Errorf(format, args...)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(top + path)
	must(t, err)
	return string(text)
}

// decode is as strict as the API server. yaml.UnmarshalStrict would ignore the case of keys.
func decode(text string, into any) error {
	converted, err := yaml.YAMLToJSONStrict([]byte(text))
	if err != nil {
		return err
	}
	strict, err := json.UnmarshalStrict(converted, into)
	return errors.Join(append(strict, err)...)
}

func TestDecodeIsStrict(t *testing.T) {
	for _, text := range []string{"imag: a", "Image: a", "image: 1", "image: a\nimage: b", "resources: {limits: {memory: 4GB}}"} {
		check(t, decode(text, new(core.Container)) != nil, "%q is accepted", text)
	}
}

type cluster struct {
	images       []string
	service      core.Service
	budget       policy.PodDisruptionBudget
	coordinators apps.StatefulSet
	workers      apps.Deployment
	autoscaler   autoscaling.HorizontalPodAutoscaler
}

// load reads the files that the kustomization names, and wants each object once.
func load(t *testing.T) (c cluster) {
	var k struct {
		meta.TypeMeta
		Namespace string              `json:"namespace"`
		Resources []string            `json:"resources"`
		Images    []map[string]string `json:"images"`
	}
	must(t, decode(read(t, "deploy/kubernetes/kustomization.yaml"), &k))
	for _, image := range k.Images {
		c.images = append(c.images, image["name"])
	}
	missing := map[string]any{
		"v1 Service": &c.service, "policy/v1 PodDisruptionBudget": &c.budget, "apps/v1 StatefulSet": &c.coordinators,
		"apps/v1 Deployment": &c.workers, "autoscaling/v2 HorizontalPodAutoscaler": &c.autoscaler,
	}
	for _, file := range k.Resources {
		for text := range strings.SplitSeq(read(t, "deploy/kubernetes/"+file), "\n---\n") {
			var head meta.TypeMeta
			must(t, yaml.Unmarshal([]byte(text), &head))
			kind := head.APIVersion + " " + head.Kind
			if missing[kind] == nil {
				t.Fatalf("%s: unexpected %s", file, kind)
			}
			if err := decode(text, missing[kind]); err != nil {
				t.Fatalf("%s: %s: %v", file, kind, err)
			}
			delete(missing, kind)
		}
	}
	for kind := range missing {
		t.Fatalf("there is no %s", kind)
	}
	return c
}

// checkCommand has the real program parse a command line, and looks up the flag of each variable.
func checkCommand(t *testing.T, line, variables []string) {
	t.Helper()
	ask := exec.Command(top+"bin/"+line[0], line[1:]...)
	ask.Args = append(ask.Args, "--help")
	out, err := ask.CombinedOutput()
	name, _, _ := strings.Cut(strings.TrimPrefix(strings.Join(line, " "), "/"), " -")
	if err != nil || !strings.Contains(string(out), "Usage:\n  "+name+" ") {
		t.Fatalf("%v: %v\n%s", line, err, out)
	}
	for _, v := range variables {
		if flag, ours := strings.CutPrefix(v, "CONVOY_"); ours {
			flag = "  --" + strings.ReplaceAll(strings.ToLower(flag), "_", "-") + " "
			check(t, strings.Contains(string(out), flag), "%s has no flag for %s", name, v)
		}
	}
}

func TestSystemdUnits(t *testing.T) {
	start, variable := regexp.MustCompile(`\nExecStart=(.*)`), regexp.MustCompile(`CONVOY_\w+`)
	for _, name := range []string{"coordinator", "worker"} {
		text := read(t, "deploy/systemd/convoy-"+name+".service") + read(t, "deploy/systemd/"+name+".env")
		checkCommand(t, strings.Fields(start.FindStringSubmatch(text)[1]), variable.FindAllString(text, -1))
	}
}
