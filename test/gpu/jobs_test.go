//go:build long

package gpu

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"convoy/api"
	"convoy/client"
	"convoy/internal/lab/local"
	"convoy/internal/system/failpoint"
	"convoy/internal/test/testenv"
	"convoy/kernels/gpu/gputest"
	"convoy/test/manual"
)

// These tests run the real programs with --device, and compare their results with the CPU's.

const (
	exampleJob = "../../examples/gpu.yaml"
	// fallbackNote is a part of each note that says why a network has left the device.
	fallbackNote = "computing on the CPU instead of"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if err := testenv.RemovePrograms(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

func program(t *testing.T, name string) string { return filepath.Join(testenv.BuildPrograms(t), name) }

// coordinator runs a command that must succeed.
func coordinator(t *testing.T, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, errs strings.Builder
	c := exec.CommandContext(t.Context(), program(t, "coordinator"), args...)
	c.Stdout, c.Stderr = &out, &errs
	if err := c.Run(); err != nil {
		t.Fatalf("coordinator %s: %v\n%s", strings.Join(args, " "), err, &errs)
	}
	return out.String(), errs.String()
}

// onDevice runs a command with --device, and fails if a network leaves the device.
func onDevice(t *testing.T, args ...string) (stdout, stderr string) {
	t.Helper()
	stdout, stderr = coordinator(t, append(args, "--device", gputest.Name(t))...)
	if strings.Contains(stderr, fallbackNote) {
		t.Errorf("coordinator %s has left the device:\n%s", strings.Join(args, " "), stderr)
	}
	return stdout, stderr
}

// A trainResult has some fields of a run's JSON result.
type trainResult struct {
	Digest      string   `json:"digest"`
	DeviceNotes []string `json:"device_notes"`
}

func resultOf(t *testing.T, run string) (r trainResult) {
	t.Helper()
	must(t, json.Unmarshal([]byte(readText(t, filepath.Join(run, "result.json"))), &r))
	return r
}

// runTrain trains with the given flags, and returns the run's folder.
func runTrain(t *testing.T, flags ...string) (run, stderr string) {
	t.Helper()
	run = filepath.Join(t.TempDir(), "run")
	_, stderr = coordinator(t, append([]string{"train", "--out", run}, flags...)...)
	return run, stderr
}

// writeDigitFolders returns a folder with a few noisy images in each of the digits' classes.
func writeDigitFolders(t *testing.T) string {
	t.Helper()
	dir, random := filepath.Join(t.TempDir(), "photos"), rand.New(rand.NewPCG(1, 2))
	for class := range 10 {
		must(t, os.MkdirAll(filepath.Join(dir, fmt.Sprint(class)), 0o755))
		for i := range 12 {
			file := []byte("P5 28 28 255\n")
			for range 28 * 28 {
				file = append(file, byte(random.IntN(64+16*class)))
			}
			must(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(class), fmt.Sprint(i, ".pgm")), file, 0o644))
		}
	}
	return dir
}

func TestJobOfTheGuide(t *testing.T) {
	gputest.Name(t)
	cpuRun, _ := runTrain(t, "--job", exampleJob)
	gpuRun := filepath.Join(t.TempDir(), "run")
	stdout, stderr := onDevice(t, "train", "--job", exampleJob, "--out", gpuRun)
	must(t, manual.CheckOpening(readText(t, "../../docs/guides/gpu.md"), "coordinator train --job examples/gpu.yaml --device gpu", stderr+stdout))
	if got, want := resultOf(t, gpuRun), resultOf(t, cpuRun); got.Digest != want.Digest || got.DeviceNotes != nil {
		t.Errorf("the device's result is %+v, want %+v", got, want)
	}
	if got, want := readText(t, filepath.Join(gpuRun, "job.yaml")), readText(t, filepath.Join(cpuRun, "job.yaml")); got != want {
		t.Errorf("the device has changed job.yaml to\n%s\nfrom\n%s", got, want)
	}
	coordinator(t, "job", "verify", gpuRun)
	onDevice(t, "job", "verify", cpuRun, "--steps", "0:3")
}

func TestUncoveredNetworkTrainsOnTheCPU(t *testing.T) {
	device, photos := gputest.Name(t), writeDigitFolders(t)
	flags := []string{"--data", photos, "--model", "lenet-relu", "--epochs", "1", "--workers", "2"}
	cpuRun, _ := runTrain(t, flags...)
	gpuRun, stderr := runTrain(t, append(flags, "--device", device)...)
	got, want := resultOf(t, gpuRun), resultOf(t, cpuRun)
	if got.Digest != want.Digest {
		t.Errorf("digest %s, want %s", got.Digest, want.Digest)
	}
	if len(got.DeviceNotes) != 1 || strings.Count(stderr, "note: "+fallbackNote) != 1 {
		t.Errorf("want one note for both workers, got %q in the result, and:\n%s", got.DeviceNotes, stderr)
	}
	for _, command := range [][]string{
		{"model", "predict", cpuRun, photos},
		{"model", "eval", cpuRun},
		{"job", "verify", cpuRun},
		{"bench", "step", "--seconds", "0.01"},
	} {
		if _, stderr := coordinator(t, append(command, "--device", device)...); strings.Count(stderr, fallbackNote) != 1 {
			t.Errorf("%v: want one note about the CPU, got:\n%s", command, stderr)
		}
	}
}

func TestStudentAndTeacher(t *testing.T) {
	device := gputest.Name(t)
	flags := []string{"--job", exampleJob, "--data", writeDigitFolders(t), "--set", "epoch_examples=0"}
	covered, _ := runTrain(t, flags...)
	uncovered, _ := runTrain(t, append(flags, "--model", "lenet-relu")...)
	for teacher, wantNotes := range map[string]int{covered: 0, uncovered: 1} {
		cpuRun, _ := runTrain(t, append(flags, "--teacher", teacher)...)
		gpuRun, _ := runTrain(t, append(flags, "--teacher", teacher, "--device", device)...)
		got, want := resultOf(t, gpuRun), resultOf(t, cpuRun)
		if got.Digest != want.Digest || len(got.DeviceNotes) != wantNotes || wantNotes > 0 && !strings.HasPrefix(got.DeviceNotes[0], "the teacher: ") {
			t.Errorf("result %+v, want digest %s and %d notes about the teacher", got, want.Digest, wantNotes)
		}
	}
}

func TestBenchStepNamesTheDeviceThatComputed(t *testing.T) {
	name := gputest.Open(t).Name()
	for _, c := range []struct{ flag, value, want string }{{"--job", exampleJob, name}, {"--model", "lenet-relu", "cpu"}} {
		stdout, _ := coordinator(t, "bench", "step", c.flag, c.value, "--seconds", "0.01", "-o", "json", "--device", gputest.Name(t))
		var got struct {
			Device string `json:"device"`
			Note   string `json:"device_note"`
		}
		must(t, json.Unmarshal([]byte(stdout), &got))
		if got.Device != c.want || (got.Note != "") != (c.want == "cpu") {
			t.Errorf("%s: %+v, want the device %s, and a note only for the CPU", c.value, got, c.want)
		}
	}
}

func TestModelCommandsPrintTheSame(t *testing.T) {
	gputest.Name(t)
	photos, out := writeDigitFolders(t), t.TempDir()
	older, _ := runTrain(t, "--job", exampleJob)
	newer, _ := runTrain(t, "--job", exampleJob, "--seed", "2")
	vectors, calibrated := filepath.Join(out, "vectors.npy"), filepath.Join(out, "calibrated.safetensors")
	for _, c := range []struct {
		args []string
		file string // that the command writes, or ""
	}{
		{args: []string{"predict", older, photos, "--all-scores"}},
		{args: []string{"eval", older, "--data", photos}},
		{args: []string{"compare", older, newer, "--data", photos}},
		{args: []string{"embed", older, photos, "--out", vectors}, file: vectors},
		{args: []string{"calibrate", filepath.Join(older, "model.safetensors"), "--data", photos, "--out", calibrated}, file: calibrated},
	} {
		t.Run(c.args[0], func(t *testing.T) {
			outputOf := func(run func(*testing.T, ...string) (string, string)) string {
				stdout, _ := run(t, append([]string{"model", "-o", "json"}, c.args...)...)
				if c.file != "" {
					stdout += readText(t, c.file)
					must(t, os.Remove(c.file))
				}
				return stdout
			}
			if got, want := outputOf(onDevice), outputOf(coordinator); got != want || want == "" {
				t.Errorf("the device gives\n%.2000q\nand the CPU\n%.2000q", got, want)
			}
		})
	}
	t.Run("serve", func(t *testing.T) {
		image := filepath.Join(photos, "3", "0.pgm")
		if got, want := servedAnswer(t, older, image, gputest.Name(t)), servedAnswer(t, older, image, "cpu"); got != want {
			t.Errorf("the device answers %s, and the CPU %s", got, want)
		}
	})
}

// servedAnswer returns the answer of `model serve` for an image.
func servedAnswer(t *testing.T, run, image, device string) string {
	t.Helper()
	address := testenv.ReserveAddress(t)
	server := exec.CommandContext(t.Context(), program(t, "coordinator"), "model", "serve", run, "--listen", address, "--device", device)
	stderr, err := server.StderrPipe()
	must(t, err)
	must(t, server.Start())
	var log bytes.Buffer
	for !strings.Contains(log.String(), "serving the model") {
		if _, err := io.CopyN(&log, stderr, 1); err != nil {
			t.Fatalf("the server has ended: %v\n%s", server.Wait(), &log)
		}
	}
	response, err := http.Post("http://"+address+"/predict", "application/octet-stream", strings.NewReader(readText(t, image)))
	must(t, err)
	answer, err := io.ReadAll(response.Body)
	must(t, err)
	must(t, response.Body.Close())
	must(t, server.Process.Kill())
	_, err = log.ReadFrom(stderr)
	must(t, err)
	_ = server.Wait() // it was killed
	if response.StatusCode != http.StatusOK || strings.Contains(log.String(), fallbackNote) {
		t.Fatalf("%s: %s\n%s", response.Status, answer, &log)
	}
	return string(answer)
}

// TestJobMovesBetweenDevices lets a job's only worker die in the tenth step, and then starts a worker with
// the other device.
func TestJobMovesBetweenDevices(t *testing.T) {
	gpu := gputest.Name(t)
	run, _ := runTrain(t, "--job", exampleJob)
	want := resultOf(t, run).Digest
	for name, deviceByWorker := range map[string]map[string]string{
		"the GPU's worker dies": {"w1": gpu, "w2": "cpu"},
		"the CPU's worker dies": {"w1": "cpu", "w2": gpu},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			cluster, err := local.Start(ctx, local.Options{
				Workers: 1, Coordinator: program(t, "coordinator"), Worker: program(t, "worker"), Dir: t.TempDir(),
				Environment: func(process string) []string {
					variables := []string{"CONVOY_USER_CACHE=off", "CONVOY_DEVICE=" + deviceByWorker[process]}
					if process == "w1" {
						variables = append(variables, fmt.Sprintf("%s=%s:10", failpoint.Variable, failpoint.WorkerBeforeApply))
					}
					return variables
				},
			})
			must(t, err)
			defer func() { must(t, cluster.Close()) }()
			must(t, cluster.Expect("w1"))
			status, err := cluster.Client().Submit(ctx, client.Submission{RequestID: "moving-job-0000001", File: []byte(readText(t, exampleJob))})
			must(t, err)
			_, err = cluster.Wait(ctx, "w1")
			must(t, err)
			_, err = cluster.AddWorker()
			must(t, err)
			must(t, cluster.Client().Watch(ctx, status.GetJob(), func(s *api.JobStatus) error {
				status = s
				return nil
			}))
			if status.GetDigest() != want {
				t.Errorf("%v with digest %s, want %s", status.GetPhase(), status.GetDigest(), want)
			}
			for worker, device := range deviceByWorker {
				log := readText(t, cluster.Log(worker))
				usedGPU := strings.Contains(log, "computes on a GPU") && !strings.Contains(log, fallbackNote)
				if status.GetWorkersUsed()[worker] == 0 || usedGPU != (device == gpu) {
					t.Errorf("%s has not computed on %s: partial gradients %v, log:\n%s", worker, device, status.GetWorkersUsed(), log)
				}
			}
		})
	}
}
