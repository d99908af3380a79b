// Package deploy checks the files of ../../deploy against Kubernetes' types, each other, and
// the programs in ../../bin. `make manifests` builds those, installs Helm there, and runs it.
package deploy

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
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

// objects decodes the documents of a manifest. It wants exactly one for each key of into, which is
// a kind, or a kind and a name.
func objects(t *testing.T, manifest string, into map[string]any) {
	t.Helper()
	missing := maps.Clone(into)
	for text := range strings.SplitSeq(manifest, "\n---\n") {
		var head meta.PartialObjectMetadata
		must(t, yaml.Unmarshal([]byte(text), &head))
		kind := head.APIVersion + " " + head.Kind
		if missing[kind] == nil {
			kind += " " + head.Name
		}
		if missing[kind] == nil {
			t.Fatalf("unexpected %s", kind)
		}
		if err := decode(text, missing[kind]); err != nil {
			t.Fatalf("%s: %v", kind, err)
		}
		delete(missing, kind)
	}
	for kind := range missing {
		t.Fatalf("there is no %s", kind)
	}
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

// The images have no files with root certificates, which S3, webhooks and downloads need.
func TestProgramsHaveRootCertificates(t *testing.T) {
	for _, name := range []string{"coordinator", "worker"} {
		check(t, strings.Contains(read(t, "bin/"+name), "x509roots/fallback"), "%s has none", name)
	}
}

func TestSystemdUnits(t *testing.T) {
	start, variable := regexp.MustCompile(`\nExecStart=(.*)`), regexp.MustCompile(`CONVOY_\w+`)
	for _, name := range []string{"coordinator", "worker"} {
		text := read(t, "deploy/systemd/convoy-"+name+".service") + read(t, "deploy/systemd/"+name+".env")
		checkCommand(t, strings.Fields(start.FindStringSubmatch(text)[1]), variable.FindAllString(text, -1))
		check(t, strings.Contains(text, "\nEnvironment=GOTRACEBACK=crash\n"), "a crash of the %s exits with 2, which prevents its restart", name)
	}
}
