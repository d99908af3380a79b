package commands

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/commands/modelcmd"
	"convoy/infer"
	"convoy/infer/inferhttp"
	"convoy/internal/evaluate"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// writeLevels writes 200 images of rising brightness into the folder set, and a table with their cells.
func writeLevels(t *testing.T, headings string, cells func(level, noise int) string) {
	t.Chdir(t.TempDir())
	must(t, os.Mkdir("set", 0o755))
	random, rows := rand.New(rand.NewPCG(1, 2)), []string{"file," + headings}
	for level := range 200 {
		file := []byte("P5 28 28 255\n")
		for range 28 * 28 {
			file = append(file, byte(level+random.IntN(50)))
		}
		must(t, os.WriteFile(fmt.Sprintf("set/%d.pgm", level), file, 0o644))
		rows = append(rows, fmt.Sprintf("%d.pgm,%s", level, cells(level, random.IntN(120))))
	}
	must(t, os.WriteFile("set/labels.csv", []byte(strings.Join(rows, "\n")), 0o644))
}

const trainLevels = "train --model lenet-relu --data set --epochs 2 --threads 1 --out run "

func illIfDark(level, noise int) string { return cmp.Or(text.If(level+noise < 160, "ill"), "well") }

func predictLevels(t *testing.T, model string) []modelcmd.PredictionJSON {
	return decode[[]modelcmd.PredictionJSON](t, command(t, "model", "predict", model, "set", "-o", "json"))
}

// wantServed posts an image to the handler of a model's file.
func wantServed(t *testing.T, model, url, image, want string) {
	t.Helper()
	m, err := infer.Open(model, infer.Options{})
	must(t, err)
	h, err := inferhttp.New(m, inferhttp.Options{})
	must(t, err)
	file, err := os.ReadFile(image)
	must(t, err)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("POST", url, bytes.NewReader(file)))
	if !strings.Contains(w.Body.String(), want) {
		t.Errorf("%s answers %.300s, want %s", url, w.Body, want)
	}
}

func TestAThresholdDecides(t *testing.T) {
	const file = "run/calibrated.safetensors"
	writeLevels(t, "label", illIfDark)
	wantAll(t, 0, trainLevels, "")
	wantAll(t, 0, "model eval run -o json", `"positive_class": "well"`, "assumed_positive")
	if plain, named := evaluationOf(t, "run"), evaluationOf(t, "run", "--positive", "ill"); *named.Sensitivity != *plain.Specificity || len(named.Cautions) != len(plain.Cautions)-1 {
		t.Errorf("--positive changes %+v into %+v", plain, named)
	}
	wantAll(t, 2, "model calibrate run --threshold 0.2", "--positive ill or --positive well")
	wantAll(t, 2, "model calibrate run --positive ill --sensitivity 0.95", `at least 19 held-out images of "ill"`)
	wantAll(t, 2, "model calibrate run --threshold 0", "0.5 removes")

	plain := predictLevels(t, "run")
	illness := func(p modelcmd.PredictionJSON) float64 { return p.Predictions[p.Predictions[0].Class].Probability }
	sorted := slices.Sorted(slices.Values(lists.Map(plain, illness)))
	threshold := (sorted[19] + sorted[20]) / 2
	check := func(model string, threshold float64) {
		t.Helper()
		for i, p := range predictLevels(t, model) {
			if (p.Predictions[0].Name == "ill") != (illness(plain[i]) > threshold) {
				t.Fatalf("%s answers %+v for the probability %v and the threshold %v", model, p, illness(plain[i]), threshold)
			}
		}
	}
	wantAll(t, 0, fmt.Sprint("model calibrate run --positive ill --threshold ", threshold), "ill if its probability is above")
	check(file, threshold)
	check("run", threshold)
	must(t, os.WriteFile("copy.safetensors", contentOf(t, "run/model.safetensors"), 0o600))
	check("copy.safetensors", threshold)
	wantAll(t, 0, "model predict "+file+" set --sort-into sorted", "180  ill")
	wantServed(t, "run", "/predict", lists.Find(plain, func(p modelcmd.PredictionJSON) bool { return illness(p) == sorted[20] }).Image, `[{"label":"ill"`)
	if n := evaluationOf(t, file, "--split", "all").Classes[0].Predicted; n != 180 {
		t.Errorf("eval finds %d ill images, want 180", n)
	}
	wantAll(t, 0, "model calibrate run --positive well", "kept the threshold", "temperature")
	wantAll(t, 0, "model export run -o model.onnx", "")
	wantAll(t, 0, "model export run -o model.safetensors", "")
	check("model.safetensors", threshold)
	check("model.onnx", threshold)

	wantAll(t, 0, "model calibrate run --threshold 0.3", "kept the calibration", "well if its probability is above 30.0 %")
	wantAll(t, 0, "model calibrate run --sensitivity 0.8 -o json", "sensitivity_interval", "few_positives")
	says(t, 0, "model calibrate run --sensitivity 0.8 --overwrite", "report.html does not show this threshold")
	for _, name := range []string{"run", file} {
		command(t, "job", "report", name, "-o", "run/report.html", "--overwrite")
		for _, want := range []string{"Result at the threshold", "well if its probability is above", "chosen for a sensitivity of 80 %", "threshold was chosen on"} {
			if !strings.Contains(string(contentOf(t, "run/report.html")), want) {
				t.Errorf("the report of %s lacks %q", name, want)
			}
		}
	}
	says(t, 2, "job report run/calibrated.safetensors --best -o best.html", "leave out --best")
	wantAll(t, 0, "model eval "+file+" -o json", "chose_threshold")
	wantAll(t, 0, "model calibrate run --threshold 0.5", "the more probable class")
	check(file, 0.5)
	check("run/model.safetensors", 0.5)
}

func TestFoldsChooseTheThresholdOfTwoClasses(t *testing.T) {
	writeLevels(t, "label", illIfDark)
	wantAll(t, 0, trainLevels+"--folds 2 --positive ill", "")
	fit := decode[evaluate.Calibration](t, command(t, "model", "calibrate", "run", "--sensitivity", "0.95", "-o", "json"))
	if e := evaluationOf(t, fit.File); fit.Examples != 200 || *fit.Sensitivity < 0.95 || *e.Sensitivity != *fit.Sensitivity || e.Positive != "ill" {
		t.Errorf("the fit is %+v, and its evaluation %+v", fit, e)
	}
	wantAll(t, 0, "model eval "+fit.File, "chosen on 200 of these images")
	wantAll(t, 0, "model calibrate "+fit.File+" -o again.safetensors", "kept the threshold", "200 held-out")
}

func TestHeldOutImagesChooseTheThresholdsOfLabels(t *testing.T) {
	writeLevels(t, "labels", func(level, noise int) string { return illIfDark(level, noise) + text.If(noise < 40, "|rare") })
	wantAll(t, 0, trainLevels+"--folds 2", "")
	if printed := wantAll(t, 0, "model predict run set/0.pgm", ""); strings.Contains(printed, "all thresholds") {
		t.Errorf("the folds have chosen no thresholds:\n%s", printed)
	}
	if a, b := evaluationOf(t, "run"), evaluationOf(t, "run/calibrated.safetensors"); !reflect.DeepEqual(a.PooledMetrics, b.PooledMetrics) {
		t.Errorf("the thresholds change the pooled metrics from %v to %v", a.PooledMetrics, b.PooledMetrics)
	}
	wantAll(t, 0, "model calibrate run", "chosen on 200 held-out images")
	wantAll(t, 2, "model calibrate run --threshold 0.2", "--threshold does not work with multi-label")
	wantAll(t, 0, "train --model lenet-relu --data set --epochs 1 --threads 1 --out plain --set data.validation=0", "")
	wantAll(t, 0, "model calibrate plain", "held-out images;")
}

func TestValuesHaveTheUsersUnits(t *testing.T) {
	writeLevels(t, "=year,size", func(level, _ int) string { return fmt.Sprintf("%d,%de-8", 1995+level/20, level) })
	wantAll(t, 0, trainLevels+"--target-column =year,size", "")
	all := predictLevels(t, "run")
	first := all[0]
	if v := first.Values; len(v) != 2 || v[0].Name != "=year" || math.Abs(v[0].Value-2000) > 20 || math.Abs(v[1].Value) > 1e-5 || first.Predictions == nil || len(first.Predictions) > 0 {
		t.Fatalf("%+v", first)
	}
	for _, file := range []string{"model.onnx", "model.safetensors"} {
		command(t, "model", "export", "run", "-o", file)
		if !reflect.DeepEqual(predictLevels(t, file), all) {
			t.Errorf("%s gives other values", file)
		}
		command(t, "model", "predict", file, "set", "-o", "values.csv") // the second replaces the first
	}
	must(t, os.WriteFile("broken.png", []byte("no image"), 0o644))
	wantAll(t, 2, "model predict run broken.png -o csv "+first.Image, "file,predicted_=year,predicted_size,error\n", "broken.png,,,", fmt.Sprint(first.Values[1].Value, ",\n"))
	wantAll(t, 0, "model explain run --class size -o map.png "+first.Image, "the map of size")
	for _, flag := range []string{"--top 1", "--all-scores", "--sort-into sorted"} {
		wantAll(t, 2, "model predict run set "+flag, strings.Fields(flag)[0]+" does not work with regression")
	}
	wantServed(t, "model.safetensors", "/predict", first.Image, fmt.Sprintf(`{"values":[{"name":"=year","predicted_value":%v}`, first.Values[0].Value))
	wantServed(t, "model.safetensors", "/explain?index=1", first.Image, `"class":1,"label":"size"`)
	wantServed(t, "model.safetensors", "/predict?top_k=1", first.Image, "top_k does not work")
}
