package checkpoint

import (
	"cmp"
	"fmt"
	"strings"

	"convoy/internal/formats/pickle"
	"convoy/internal/formats/safetensors"
)

// storageTypes maps PyTorch's classes of storages, and its types without one, to the types of safetensors.
var storageTypes = map[string]string{
	"DoubleStorage": "F64", "FloatStorage": "F32", "HalfStorage": "F16", "BFloat16Storage": "BF16",
	"LongStorage": "I64", "IntStorage": "I32", "ShortStorage": "I16", "CharStorage": "I8", "ByteStorage": "U8", "BoolStorage": "BOOL",
	"torch.uint16": "U16", "torch.uint32": "U32", "torch.uint64": "U64",
}

// otherStorages has the bytes of an element of the remaining classes.
var otherStorages = map[string]int{
	"UntypedStorage": 1, "ComplexFloatStorage": 8, "ComplexDoubleStorage": 16,
	"QInt8Storage": 1, "QUInt8Storage": 1, "QInt32Storage": 4, "QUInt4x2Storage": 1, "QUInt2x4Storage": 1,
}

// storage is a flat array in a file of PyTorch.
type storage struct {
	key    string
	class  pickle.Global
	offset int // of the first element that is used
}

// storageOf reads ("storage", class, key, device, elements). The legacy format adds None, or
// (key, offset, elements) of a part.
func storageOf(v any) (s storage, ok bool) {
	r, _ := v.(pickle.Reference)
	id := sequence(r.ID)
	if len(id) < 5 {
		return s, false
	}
	s.class, _ = id[1].(pickle.Global)
	s.key, ok = shortText(id[2])
	if part := sequence(id[len(id)-1]); ok && len(part) == 3 {
		s.offset, ok = natural(part[1])
	}
	return s, ok
}

func (s storage) className() string {
	return string(s.class[strings.LastIndexByte(string(s.class), '.')+1:])
}

// elementBytes returns 0 for an unknown class.
func (s storage) elementBytes() int {
	return cmp.Or(elementBytes(storageTypes[s.className()]), otherStorages[s.className()])
}

// view says which elements of a storage a tensor has.
type view struct {
	storage
	dtype         string
	dims, strides []int
}

// viewOf reads the call that would create a tensor or a parameter. With an unconvertible error it
// returns the dimensions, if it finds them.
func viewOf(value any) (view, error) {
	call, is := value.(*pickle.Call)
	if is && strings.HasPrefix(string(call.Function), "torch._utils._rebuild_parameter") && len(call.Args) > 0 {
		call, is = call.Args[0].(*pickle.Call)
	}
	if !is {
		return view{}, errTorch
	}
	// A further argument has flags that change the values, such as a pending negation.
	if n := len(call.Args); n < 4 || n > plainArguments[call.Function] {
		return view{dims: dimsIn(call.Args)}, unconvertible{fmt.Errorf("it is not a plain tensor (%.80q): save a dense copy in float32", call.Function)}
	}
	s, isStorage := storageOf(call.Args[0])
	offset, isOffset := natural(call.Args[1])
	dims, areDims := naturals(call.Args[2])
	strides, areStrides := naturals(call.Args[3])
	if !isStorage || !isOffset || !areDims || !areStrides || len(dims) != len(strides) {
		return view{}, errTorch
	}
	s.offset += offset
	name := s.className()
	if len(call.Args) == 7 { // newer types have no class of storage
		dtype, _ := call.Args[6].(pickle.Global)
		name = string(dtype)
	}
	if storageTypes[name] == "" {
		return view{dims: dims}, otherType(name)
	}
	return view{s, storageTypes[name], dims, strides}, nil
}

// plainArguments is the most arguments that each function has for a plain tensor.
var plainArguments = map[pickle.Global]int{
	"torch._utils._rebuild_tensor": 6, "torch._utils._rebuild_tensor_v2": 6, "torch._utils._rebuild_tensor_v3": 7,
}

// dimsIn finds the size among the arguments of a quantised or a sparse tensor, nil for others.
func dimsIn(args pickle.Tuple) []int {
	var places []any
	if len(args) == 2 { // a layout, and its parts
		places = sequence(args[1])
	} else if len(args) > 2 {
		places = args[2:3]
	}
	for _, v := range places[:min(len(places), 4)] {
		if dims, ok := naturals(v); ok {
			return dims
		}
	}
	return nil
}

// container is the memory of a tensor without its values, in bytes.
const container = 256

// values copies the tensor out of its storage's bytes.
func (v view) values(b []byte, left *allowance) ([]float32, error) {
	n, ok := safetensors.Elements(v.dims, maxWeights)
	if !ok {
		return nil, errGreedy
	}
	if err := left.take(4*uint64(n) + container); err != nil || n == 0 {
		return nil, err
	}
	last := v.offset
	for i, d := range v.dims {
		last += (d - 1) * v.strides[i]
	}
	if last >= len(b)/elementBytes(v.dtype) {
		return nil, errTorch
	}
	return gather(make([]float32, 0, n), b[v.offset*elementBytes(v.dtype):], v.dtype, v.dims, v.strides), nil
}

// natural reads a size, a stride or an offset. Within its bound no index overflows.
func natural(v any) (int, bool) {
	n, is := v.(int)
	return n, is && n >= 0 && n <= maxWeights
}

func naturals(v any) (list []int, ok bool) {
	if size, is := v.(*pickle.Call); is && size.Function == "torch.Size" && len(size.Args) == 1 {
		v = size.Args[0]
	}
	tuple, is := v.(pickle.Tuple)
	if !is || len(tuple) > safetensors.MaxDims {
		return nil, false
	}
	for _, e := range tuple {
		n, is := natural(e)
		if !is {
			return nil, false
		}
		list = append(list, n)
	}
	return list, true
}
