package job

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"convoy/internal/test/testenv"
)

// typed is a job file as its author means it; the tests have it as others save it.
const typed = `model: lenet-relu
data: {name: mnist, dir: /Bücher/mnist}
epochs: 10
optimizer:
  lr: 0.05
  momentum: 0.9
`

func inUTF16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// However a job file is saved, it says the same.
func TestParseReadsWhatProgramsSave(t *testing.T) {
	want, err := Parse([]byte(typed), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	spaces := strings.NewReplacer(": ", ":\u00a0", "\n  ", "\n\u00a0\u2003")
	for name, src := range map[string]string{
		"byte-order mark":             "\ufeff" + typed,
		"mark before a comment":       "\ufeff# mine\n" + typed,
		"UTF-16 LE":                   inUTF16("\ufeff"+typed, binary.LittleEndian),
		"UTF-16 BE":                   inUTF16("\ufeff"+typed, binary.BigEndian),
		"UTF-16 LE without mark":      inUTF16(typed, binary.LittleEndian),
		"UTF-16 BE without mark":      inUTF16(typed, binary.BigEndian),
		"Windows' lines":              strings.ReplaceAll(typed, "\n", "\r\n"),
		"old Mac's lines":             strings.ReplaceAll(typed, "\n", "\r"),
		"directive":                   "%YAML 1.2\n---\n" + typed,
		"directive, mark and comment": "\ufeff# mine\n%YAML 1.1\n---\n" + typed,
		"end marker":                  "---\n" + typed + "...\n",
		"fence of a web page":         "```yaml\n" + typed + "```\n",
		"last separator":              typed + "---\n",
		"spaces of a web page":        spaces.Replace(typed),
		"spaces at the ends":          strings.ReplaceAll(typed, "\n", "\u00a0\n"),
		"smart quotes":                strings.Replace(typed, "/Bücher/mnist", "“/Bücher/mnist”", 1),
		"German quotes":               strings.Replace(typed, "name: mnist", "name: „mnist“", 1),
		"single smart quotes":         strings.Replace(typed, "lenet-relu", "‘lenet-relu’ # it’s small", 1),
		"number in quotes":            strings.Replace(typed, "0.05", `"0.05"`, 1),
		"leading zero":                strings.Replace(typed, "10", "010", 1),
		"comment of another encoding": "# f\xfcr mich\n" + typed,
	} {
		got, err := Parse([]byte(src), "x.yaml")
		if err != nil || string(got.YAML()) != string(want.YAML()) {
			t.Errorf("%s: %v\n%s", name, err, got.YAML())
		}
	}
}

// What stands inside a value stays as it is.
func TestParseKeepsText(t *testing.T) {
	for dir, want := range map[string]string{
		"/a\u202fb/c":            "/a\u202fb/c",
		`"/a:` + "\u00a0" + `b"`: "/a:\u00a0b",
		"/100%/“x” y":            "/100%/“x” y",
		`'C:\train'`:             `C:\train`,
		`C:\new\train`:           `C:\new\train`,
		"“C:\\it's”":             `C:\it's`,
	} {
		f, err := Parse([]byte("model: a\ndata:\n  dir: "+dir+"\n"), "x.yaml")
		if err != nil || f.Data.Dir != want {
			t.Errorf("%s: %q, %v, want %q", dir, f.Data.Dir, err, want)
		}
	}
}

func TestNumbers(t *testing.T) {
	for text, want := range map[string]uint64{
		"010": 10, "042": 42, "089": 89, "0": 0, "+7": 7, "0x10": 16, "0o10": 8, `"12"`: 12, "18446744073709551615": 1<<64 - 1,
	} {
		file, err := Parse([]byte("model: a\ndata: digits\nseed: "+text), "x.yaml")
		if err != nil || file.Seed != want {
			t.Errorf("seed: %s is %d, %v, want %d", text, file.Seed, err, want)
		}
		set, err := Parse([]byte("model: a\ndata: digits"), "x.yaml", "seed="+text)
		if err != nil || set.Seed != want {
			t.Errorf("seed=%s is %d, %v, want %d", text, set.Seed, err, want)
		}
	}
	f := Default()
	for override, want := range map[string]string{
		"optimizer.lr=0,05":  `optimizer.lr is "0,05": write a number with a dot, as in 0.05`,
		"epochs=1_000":       "epochs is 1_000: write 1000",
		"epochs=0b1":         "epochs is 0b1: want a whole number",
		"epochs=1e3":         `epochs is "1e3": want a whole number`,
		"epochs=99999999999": "epochs 99999999999 is out of range: at most 2147483647",
		"epochs=-3":          "epochs -3: want 1 to 2147483647",
		"seed=-1":            "seed is -1: want a whole number from 0 to 18446744073709551615",
	} {
		if err := f.Set(override); err == nil || err.Error() != override+": "+want {
			t.Errorf("%s: %v, want %s", override, err, want)
		}
	}
	if err := f.Set("optimizer.lr=5e–4"); err != nil || f.Optimizer.LR != 5e-4 { // a word processor's dash
		t.Errorf("lr %v, %v", f.Optimizer.LR, err)
	}
}

// A file of nothing but nesting is refused before the YAML parser sees it.
func TestNestingIsRefusedEarly(t *testing.T) {
	const n = 64000
	indented := ""
	for i := range 300 {
		indented += strings.Repeat(" ", i) + "a:\n"
	}
	for name, src := range map[string]string{
		"brackets":       "a: " + strings.Repeat("[", n),
		"braces":         strings.Repeat("{", n),
		"mappings":       strings.Repeat("{a: ", n/4),
		"lists":          strings.Repeat("- ", n/2),
		"lists, tabs":    strings.Repeat("-\t", n/2),
		"indentation":    indented,
		"indented lists": strings.ReplaceAll(indented, "a:", "-"),
		"keys":           strings.Repeat("a:\n", n/3),
		"quotes":         "a: " + strings.Repeat(`"`, n),
		"commas":         "a: {" + strings.Repeat("a,", n),
		"many lines":     "a: [\n" + strings.Repeat("a: \n", n/4),
		"UTF-16":         inUTF16(strings.Repeat("[", n), binary.LittleEndian),
	} {
		var err error
		if bytes := testenv.AllocatedBytes(func() { _, err = Parse([]byte(src), "x.yaml") }); bytes > 8<<20 {
			t.Errorf("%s: %d bytes are allocated", name, bytes)
		}
		if _, early := checkForm(decode([]byte(src))); early == nil || !strings.HasSuffix(fmt.Sprint(err), early.Error()) {
			t.Errorf("%s: error %v, want that of checkForm: %v", name, err, early)
		}
		f := Default()
		if err := f.Set("epochs=" + src); err == nil {
			t.Errorf("%s: taken as a value", name)
		}
	}
	layers := "model:\n  layers:\n" + strings.Repeat("    - type: conv\n      out: 8\n      kernel: 1\n", maxLayers) + "data: digits\n"
	if _, err := Parse([]byte(layers), "x.yaml"); err != nil {
		t.Errorf("the largest network: %v", err)
	}
}

// The names of other programs, in any spelling, lead to the right key.
func TestMeant(t *testing.T) {
	for want, names := range map[string][]string{
		"batch":                  {"batch_size", "BatchSize", "batch-size", "BATCH_SIZE", "per_device_train_batch_size", "Batch"},
		"epochs":                 {"num_epochs", "max_epochs", "EPOCHS", "nb_epoch", "num-train-epochs", "epoch"},
		"optimizer.lr":           {"learning_rate", "learningRate", "LR", "base_lr", "learning-rate"},
		"optimizer.weight_decay": {"weight-decay", "weightDecay", "wd"},
		"schedule.type":          {"lr_scheduler", "scheduler", "lr_scheduler_type"},
		"input.resize":           {"image_size", "img_size", "imgsz", "target_size"},
		"optimizer.clip_norm":    {"max_grad_norm", "gradient_clip_val"},
		"data.dir":               {"data_dir", "data-dir", "DataDir", "data_path"},
		"model":                  {"arch", "backbone"},
		"seed":                   {"random_state", "manual_seed"},
		"":                       {"", "x", "gpus"},
	} {
		for _, name := range names {
			if got := Meant(name); got != want {
				t.Errorf("Meant(%s) = %q, want %q", name, got, want)
			}
		}
	}
	for _, key := range words {
		if lookup(key) == nil && group(key) == "" {
			t.Errorf("there is no key %s", key)
		}
	}
	for src, want := range map[string]string{
		"Device: cuda":                          `x.yaml:1:1: unknown key "Device": the device is not part of a job: give --device gpu to train or to the workers instead`,
		"optimizer: {name: adam}":               `x.yaml:1:13: unknown key "optimizer.name": choose sgd, adam, adamw or muon with optimizer.type, and give its settings, such as optimizer.lr`,
		"data: {train: a/train, val: a/val}":    `x.yaml:1:8: unknown key "data.train": give the folder that holds the training and the test examples as data.dir`,
		`data: {dir: "C:\pets"}`:                `x.yaml:1:17: not valid YAML (found unknown escape character 'p'): between double quotes a backslash starts an escape sequence, so write a path without quotes`,
		"data: {name: x, num_classes: 3}":       `x.yaml:1:17: unknown key "data.num_classes": the data set says how many classes there are: leave it out`,
		"batch_size: 3":                         `x.yaml:1:1: unknown key "batch_size", did you mean "batch"?`,
		"optimizer: {LearningRate: 0.1}":        `x.yaml:1:13: unknown key "optimizer.LearningRate", did you mean "optimizer.lr"?`,
		"schedule: {lr_scheduler_type: cosine}": `x.yaml:1:12: unknown key "schedule.lr_scheduler_type", did you mean "schedule.type"?`,
	} {
		if _, err := Parse([]byte(src), "x.yaml"); err == nil || err.Error() != want {
			t.Errorf("%s: %v\nwant %s", src, err, want)
		}
	}
}
