package checkpoint

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/formats/safetensors"
)

// TestForeign: a file of another program is named as what it is, and never called damaged.
func TestForeign(t *testing.T) {
	tensors := func(header string, bytes int) string {
		return string(binary.LittleEndian.AppendUint64(nil, uint64(len(header)))) + header + strings.Repeat("x", bytes)
	}
	for name, c := range map[string]struct{ file, want string }{
		"half precision":       {tensors(`{"fc.weight":{"dtype":"F16","shape":[2,3],"data_offsets":[0,12]}}`, 12), `with the tensors "fc.weight" of F16 [2 3], which`},
		"PyTorch's metadata":   {tensors(`{"__metadata__":{"format":"pt"},"w":{"dtype":"BF16","shape":[1],"data_offsets":[0,2]}}   `, 2), `"w" of BF16 [1]`},
		"spaces in front":      {tensors(`  {"w":{"dtype":"F64","shape":[],"data_offsets":[0,8]}}`, 8), `"w" of F64 []`},
		"many, of many types":  {tensors(`{"a":{"dtype":"I64","shape":[0,2],"data_offsets":[0,0]},"b":{"dtype":"BOOL","shape":[3],"data_offsets":[0,3]},"c":{"dtype":"U8","shape":[1],"data_offsets":[3,4]},"d":{"dtype":"F4","shape":[4],"data_offsets":[4,6]}}`, 6), `with the tensors "a" of I64 [0 2], "b" of BOOL [3], "c" of U8 [1] and 1 more`},
		"empty":                {tensors(`{}`, 0), "without tensors"},
		"a type of the future": {tensors(`{"w":{"dtype":"F2","shape":[4],"data_offsets":[0,1]}}`, 1), "a safetensors file of another program"},
		"half a download":      {tensors(`{"w":{"dtype":"F32","shape":[9],"data_offsets":[0,36]}}`, 7), "a part of one"},
		"an image":             {"\x89PNG\r\n\x1a\n0123456789", "an image"},
		"PyTorch's own format": {"PK\x03\x04archive/data.pkl", "as PyTorch"},
	} {
		path := filepath.Join(t.TempDir(), "x.safetensors")
		if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		_, aboutErr := About(path)
		_, recipeErr := Recipe(path)
		for _, err := range []error{aboutErr, recipeErr} {
			if err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "name the folder of a run") {
				t.Errorf("%s: %v, want %q", name, err, c.want)
			}
		}
	}
}

// TestSavedAgain: Python's safetensors keeps what the file says of itself, but sorts the
// tensors by name.
func TestSavedAgain(t *testing.T) {
	s, m := sample(0)
	path := filepath.Join(t.TempDir(), "a.safetensors")
	mustWrite(t, path, s, m)
	_, meta, err := Tensors(path)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(meta)
	if err != nil {
		t.Fatal(err)
	}
	header := fmt.Sprintf(`{"0.bias":{"dtype":"F32","shape":[2],"data_offsets":[0,8]},"__metadata__":%s}`, text)
	b := append(binary.LittleEndian.AppendUint64(nil, uint64(len(header))), header...)
	if err := os.WriteFile(path, append(b, make([]byte, 8)...), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := About(path); err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "another program changed this checkpoint") {
		t.Error(err)
	}

	// With the tensors in their order and other weights, as after training elsewhere.
	mustWrite(t, path, s, m)
	whole := content(t, path)
	length := binary.LittleEndian.Uint64(whole) + safetensors.LengthSize
	b = append(binary.LittleEndian.AppendUint64(nil, length-safetensors.LengthSize+1), ' ')
	b = append(b, whole[safetensors.LengthSize:length]...)
	b = append(b, make([]byte, len(whole)-int(length))...)
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(path, s.Blank()); err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "another program changed this checkpoint") {
		t.Error(err)
	}
}
