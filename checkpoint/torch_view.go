package checkpoint

import (
	"fmt"
	"strings"

	"convoy/internal/pickle"
)

// storageTypes maps PyTorch's classes of storages to the types of safetensors.
var storageTypes = map[string]string{
	"DoubleStorage": "F64", "FloatStorage": "F32", "HalfStorage": "F16", "BFloat16Storage": "BF16",
	"LongStorage": "I64", "IntStorage": "I32", "ShortStorage": "I16", "CharStorage": "I8", "ByteStorage": "U8", "BoolStorage": "BOOL",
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

func (s storage) dtype() (string, error) {
	dtype := storageTypes[string(s.class[strings.LastIndexByte(string(s.class), '.')+1:])]
	if dtype == "" {
		return "", fmt.Errorf("its values are in a %.80q: convert them to float32", s.class)
	}
	return dtype, nil
}

// view says which elements of a storage a tensor has.
type view struct {
	storage
	dims, strides []int
}

// viewOf reads the call that would create a tensor or a parameter.
func viewOf(value any) (view, error) {
	call, is := value.(*pickle.Call)
	if is && strings.HasPrefix(string(call.Function), "torch._utils._rebuild_parameter") && len(call.Args) > 0 {
		call, is = call.Args[0].(*pickle.Call)
	}
	if !is {
		return view{}, errTorch
	}
	// A seventh argument has flags that change the values, such as a pending negation.
	if strings.TrimSuffix(string(call.Function), "_v2") != "torch._utils._rebuild_tensor" || len(call.Args) < 4 || len(call.Args) > 6 {
		return view{}, fmt.Errorf("it is no plain tensor (%.80q): save a dense copy in float32", call.Function)
	}
	s, isStorage := storageOf(call.Args[0])
	offset, isOffset := natural(call.Args[1])
	dims, areDims := naturals(call.Args[2])
	strides, areStrides := naturals(call.Args[3])
	if !isStorage || !isOffset || !areDims || !areStrides || len(dims) != len(strides) {
		return view{}, errTorch
	}
	s.offset += offset
	return view{s, dims, strides}, nil
}

// values copies the tensor out of its storage's bytes.
func (v view) values(b []byte, left *allowance) ([]float32, error) {
	dtype, err := v.dtype()
	if err != nil {
		return nil, err
	}
	n, ok := elements(v.dims, maxWeights)
	if !ok {
		return nil, errGreedy
	}
	const container = 256 // bytes beside the values
	if err := left.take(4*uint64(n) + container); err != nil || n == 0 {
		return nil, err
	}
	last := v.offset
	for i, d := range v.dims {
		last += (d - 1) * v.strides[i]
	}
	if last >= len(b)/elementBytes(dtype) {
		return nil, errTorch
	}
	return gather(make([]float32, 0, n), b[v.offset*elementBytes(dtype):], dtype, v.dims, v.strides), nil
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
	if !is || len(tuple) > maxDims {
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
