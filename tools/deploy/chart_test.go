package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
)

func template(args ...string) (string, error) {
	out, err := exec.Command(top+"bin/helm/bin/helm", append([]string{"template", top + "deploy/chart"}, args...)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("helm template: %w: %s", err, out)
	}
	return string(out), nil
}

type chart struct {
	cluster
	account      core.ServiceAccount
	role         rbac.Role
	binding      rbac.RoleBinding
	keys, tokens batch.Job
}

// render returns the chart's objects, whose names begin with prefix.
func render(t *testing.T, prefix string, autoscaled bool, args ...string) (c chart) {
	t.Helper()
	text, err := template(args...)
	must(t, err)
	kinds := c.kinds()
	if !autoscaled {
		delete(kinds, "autoscaling/v2 HorizontalPodAutoscaler")
	}
	kinds["v1 ServiceAccount"] = &c.account
	kinds["rbac.authorization.k8s.io/v1 Role"], kinds["rbac.authorization.k8s.io/v1 RoleBinding"] = &c.role, &c.binding
	kinds["batch/v1 Job "+prefix+"convoy-keys"], kinds["batch/v1 Job "+prefix+"convoy-tokens"] = &c.keys, &c.tokens
	objects(t, text, kinds)
	return c
}

func changedChart(t *testing.T) chart {
	c := render(t, "nineteen-letters-a-", true, "--values", "testdata/values.yaml")
	c.images = []string{"registry.example/lab/convoy-coordinator:20261229", "registry.example/lab/convoy-worker:20261229"}
	return c
}

func TestManifestsAreFresh(t *testing.T) {
	dir := t.TempDir()
	if out, err := exec.Command(top+"deploy/manifests.sh", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, name := range []string{"coordinators.yaml", "workers.yaml"} {
		fresh, err := os.ReadFile(filepath.Join(dir, name))
		must(t, err)
		check(t, string(fresh) == read(t, "deploy/kubernetes/"+name), "deploy/kubernetes/%s differs from the chart: change the chart, and run `make kubernetes-manifests`", name)
	}
}

func TestValuesReachTheirPods(t *testing.T) {
	c := changedChart(t)
	words := regexp.MustCompile(`for-(\w+)-\w+`).FindAllStringSubmatch(read(t, "tools/deploy/testdata/values.yaml"), -1)
	for name, object := range map[string]any{"coordinators": c.coordinators, "workers": c.workers} {
		text, err := json.Marshal(object)
		must(t, err)
		for _, word := range words {
			want := word[1] == name || word[1] == "both"
			check(t, strings.Contains(string(text), word[0]) == want, "the %s have %s: want %t", name, word[0], want)
		}
	}
	coordinators, worker := c.pods()
	got := fmt.Sprintln(len(coordinators), coordinators[0].Resources.Requests.Cpu(), c.coordinators.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests.Storage(),
		*c.autoscaler.Spec.MinReplicas, c.autoscaler.Spec.MaxReplicas, worker.Resources.Requests.Cpu(), worker.ImagePullPolicy,
		worker.flags["--cache-size"], worker.volume("/cache").EmptyDir.SizeLimit)
	check(t, got == "5 3 1Ti 4 40 16 Always 2048000 2002Gi\n", "got %s", got)
	fixed := render(t, "", false, "--set", "workers.replicas=7")
	check(t, *fixed.workers.Spec.Replicas == 7, "%d workers, want 7", *fixed.workers.Spec.Replicas)
}

func TestWrongValuesAreRefused(t *testing.T) {
	for _, value := range []string{"coordinators.replicas=2", "workers.replica=3", "worker.replicas=3", "namePrefix=Lab", "namePrefix=twenty-letters-long-"} {
		_, err := template("--set", value)
		check(t, err != nil && strings.Contains(err.Error(), "schema"), "%s: %v", value, err)
	}
}

// TestHooksProvideEverySecret makes the keys as the first hook does.
func TestHooksProvideEverySecret(t *testing.T) {
	c := changedChart(t)
	spec := c.keys.Spec.Template.Spec
	maker, storer := newPod("", core.PodSpec{Containers: spec.InitContainers, SecurityContext: spec.SecurityContext}), newPod("", spec)
	enabler := newPod("", c.tokens.Spec.Template.Spec)
	root := t.TempDir()
	maker.Args[slices.Index(maker.Args, "/keys")] = root + "/keys"
	if out, err := exec.Command(top+"bin/coordinator", maker.Args...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	coordinators, worker := c.pods()
	for _, p := range []pod{coordinators[0], worker, enabler} {
		for _, v := range p.spec.Volumes {
			if v.Secret != nil {
				name := v.Secret.SecretName
				files, err := os.ReadDir(root + storer.flags[name])
				check(t, storer.flags[name] != "" && len(files) > 0, "no folder becomes the secret %s: %v", name, err)
				check(t, slices.Contains(c.role.Rules[1].ResourceNames, name), "the hook may not read the secret %s", name)
			}
		}
	}
	check(t, spec.ServiceAccountName == c.account.Name && c.binding.Subjects[0].Name == c.account.Name && c.binding.RoleRef.Name == c.role.Name, "the hook lacks its role")
	check(t, enabler.flags["--addr"] == worker.flags["--addr"], "tokens are enabled at %s", enabler.flags["--addr"])
	checkCommand(t, append([]string{"coordinator"}, slices.DeleteFunc(enabler.Args, func(arg string) bool { return arg == "/authority" })...), nil)
	for _, p := range []pod{maker, storer, enabler} {
		p.checkConfinement(t)
	}
}
