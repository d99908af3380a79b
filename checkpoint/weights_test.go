package checkpoint

import (
	"archive/zip"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"strings"
	"testing"
)

// samples returns the files that test/bench/torch/interop_samples.py wrote.
func samples(t testing.TB) map[string]string {
	t.Helper()
	entries, err := os.ReadDir("testdata/weights")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, e := range entries {
		b, err := os.ReadFile("testdata/weights/" + e.Name())
		if err != nil {
			t.Fatal(err)
		}
		files[e.Name()] = string(b)
	}
	return files
}

func firstNetwork(file string) (Weights, error) {
	networks, err := readNetworks(strings.NewReader(file), int64(len(file)))
	if err != nil {
		return Weights{}, err
	}
	return networks[0].Weights, nil
}

// weightsIn returns the shape and the values of each tensor as text.
func weightsIn(file string) (map[string]string, error) {
	w, err := firstNetwork(file)
	texts := map[string]string{}
	for _, t := range w.Tensors {
		texts[t.Name] = fmt.Sprint([]int(t.Value.Shape()), t.Value.Float32s())
	}
	return texts, err
}

func TestReadWeights(t *testing.T) {
	want := map[string]string{
		"view.transposed": "[3 2] [0 3 1 4 2 5]", "view.sliced": "[3] [7 9 11]", "view.expanded": "[2] [3 3]",
		"view.parameter": "[1] [0.5]", "view.scalar": "[1] [7]",
	}
	for name := range strings.FieldsSeq("float16 bfloat16 float64 int8 int16 int32 int64") {
		want["type."+name] = "[2] [-3 96]"
	}
	files := samples(t)
	for _, name := range []string{"good.safetensors", "good.pt", "good-training.pt", "good-legacy.pt"} {
		if got, err := weightsIn(files[name]); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
		for n := len(files[name]) - 1; n >= 0; n -= 13 {
			if _, err := weightsIn(files[name][:n]); err == nil {
				t.Errorf("%s is accepted with only %d bytes", name, n)
			}
		}
	}
}

func TestOddTensorsAreListed(t *testing.T) {
	files := samples(t)
	for name, unread := range map[string]int{"odd.safetensors": 2, "odd.pt": 5, "odd-legacy.pt": 5} {
		w, err := firstNetwork(files[name])
		if err != nil || len(w.Unread) != unread || len(w.Tensors) != 1 || fmt.Sprint(w.Tensors[0].Value.Float32s()) != "[3 65535]" {
			t.Errorf("%s: %+v, %v", name, w, err)
		}
		for _, u := range w.Unread {
			if fmt.Sprint(u.Dims) != "[2 3]" || !strings.HasSuffix(u.Why.Error(), "float32") {
				t.Errorf("%s: %+v", name, u)
			}
		}
	}
}

// zipped returns an archive of names and contents.
func zipped(t *testing.T, files ...string) string {
	t.Helper()
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for i := 0; i < len(files); i += 2 {
		w, err := z.Create("archive/" + files[i])
		if err == nil {
			_, err = w.Write([]byte(files[i+1]))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// python2 is OrderedDict([["a.b", two bytes of storage 0 from offset 1]]), as Python 2 writes it.
const python2 = "\x80\x02ccollections\nOrderedDict\n]](U\x03a.bctorch._utils\n_rebuild_tensor\n((U\x07storagectorch.cuda\nByteStorage\n" +
	"U\x010U\x06cuda:0\x8a\x01\x03NtQ\x8a\x01\x01\x8a\x01\x02\x85\x8a\x01\x01\x85tRea\x85R."

func TestWeightsOfPython2(t *testing.T) {
	if got, err := weightsIn(zipped(t, "data.pkl", python2, "data/0", "\x04\x05\x06")); err != nil || got["a.b"] != "[2] [5 6]" {
		t.Error(got, err)
	}
}

func TestSeveralNetworks(t *testing.T) {
	if _, err := ReadWeights("testdata/weights/two.pt"); err == nil || !strings.Contains(err.Error(), `["student" "teacher"]`) {
		t.Errorf("two networks: %v", err)
	}
	// A pickle of dictionaries: N is a network, { and } enclose one, and a word is a key.
	pickled := func(text string) (p string) {
		for word := range strings.FieldsSeq(text) {
			p += cmp.Or(map[string]string{"N": python2[2 : len(python2)-1], "{": "}(", "}": "u"}[word], fmt.Sprintf("U%c%s", len(word), word))
		}
		return p + "."
	}
	for text, want := range map[string]string{
		"{ state_dict_ema N optimizer { state N } state_dict N }": "state_dict true, state_dict_ema false, ",
		"{ ema { model N } model { net N } }":                     "model.net true, ema.model false, ",
		"{ model { student N teacher N } }":                       "model.student false, model.teacher false, ",
	} {
		file, got := zipped(t, "data.pkl", pickled(text), "data/0", "abc"), ""
		networks, err := readNetworks(strings.NewReader(file), int64(len(file)))
		for _, n := range networks {
			got += fmt.Sprintf("%s %v, ", n.Key, n.Usual)
		}
		if got != want {
			t.Errorf("%s: %s%v, want %s", text, got, err, want)
		}
	}
}

func TestRefusedWeights(t *testing.T) {
	files := samples(t)
	for name, c := range map[string]struct{ file, want string }{
		"a whole model":     {files["module.pt"], "whole pickled model"},
		"strides of 0":      {files["greedy.pt"], "far more memory"},
		"a flipped bit":     {strings.Replace(files["good.pt"], "\x00\x00\x30\x41", "\x01\x00\x30\x41", 1), "damaged"},
		"compressed zeros":  {zipped(t, "data.pkl", python2, "data/0", strings.Repeat("\x00", 2<<20)), "far more memory"},
		"a short storage":   {zipped(t, "data.pkl", python2, "data/0", "ab"), "damaged"},
		"a negative offset": {zipped(t, "data.pkl", strings.Replace(python2, "Q\x8a\x01\x01", "Q\x8a\x01\xff", 1), "data/0", "abc"), "damaged"},
		"a cycle":           {zipped(t, "data.pkl", "}q\x00U\x05modelh\x00s."), "no dictionary of tensors"},
		"a call":            {zipped(t, "data.pkl", "cbuiltins\nprint\n)R."), "no dictionary of tensors"},
		"big-endian":        {zipped(t, "data.pkl", python2, "byteorder", "big"), "big-endian"},
		"TorchScript":       {zipped(t, "data.pkl", "", "constants.pkl", ""), "the PyTorch that wrote it"},
		"Git LFS":           {"version https://git-lfs", "git lfs pull"},
	} {
		if _, err := weightsIn(c.file); err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestHalf(t *testing.T) {
	for h, want := range map[uint16]float32{1: 0x1p-24, 0x83ff: -1023 * 0x1p-24, 0x400: 0x1p-14, 0x7bff: 65504, 0xfc00: float32(math.Inf(-1))} {
		if got := decoders["F16"](little.AppendUint16(nil, h)); got != want {
			t.Errorf("%#x is %v, want %v", h, got, want)
		}
	}
}

// FuzzWeights checks that no file causes a panic, or gets more memory than its allowance.
func FuzzWeights(f *testing.F) {
	for _, file := range samples(f) {
		f.Add([]byte(file))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		w, err := firstNetwork(string(b))
		left := allowanceOf(int64(len(b)))
		for _, x := range w.Tensors {
			if n := len(x.Value.Float32s()); err == nil && (n != x.Value.Shape().TotalSize() || left.take(4*uint64(n)) != nil) {
				t.Errorf("%q has %d values and the shape %v", x.Name, n, x.Value.Shape())
			}
		}
	})
}
