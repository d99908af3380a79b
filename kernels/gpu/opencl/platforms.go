package opencl

import "unsafe"

// A vendorPlatform is what OpenCL calls a platform: one maker's OpenCL driver.
type vendorPlatform struct {
	*api
	id uintptr
}

// maxListed limits the number of platforms, and the number of each platform's devices.
const maxListed = 64

// loaderPlatforms returns the platforms that are registered with the system's ICD loader, the library
// through which programs usually reach all drivers.
func loaderPlatforms() ([]vendorPlatform, error) {
	library, err := openLibrary(loaderLibrary)
	if err != nil {
		return nil, err
	}
	functions := new(api)
	for f, name := range functionNames {
		if name == "" {
			continue
		}
		if functions[f], err = findSymbol(library, name); err != nil {
			return nil, err
		}
	}
	var list []vendorPlatform
	for _, id := range platformIDs[uintptr](functions[clGetPlatformIDs]) {
		list = append(list, vendorPlatform{functions, id})
	}
	return list, nil
}

// driverPlatforms returns the platforms of a driver's own library, as the ICD loader would find them. The
// first word of a platform points to the driver's dispatch table.
func driverPlatforms(libraryName string) ([]vendorPlatform, error) {
	library, err := openLibrary(libraryName)
	if err != nil {
		return nil, err
	}
	findExtension, err := findSymbol(library, "clGetExtensionFunctionAddress")
	if err != nil {
		return nil, err
	}
	var list []vendorPlatform
	for _, dispatch := range platformIDs[**api](callC(findExtension, uintptr(unsafe.Pointer(cString("clIcdGetPlatformIDsKHR"))))) {
		list = append(list, vendorPlatform{*dispatch, uintptr(unsafe.Pointer(dispatch))})
	}
	return list, nil
}

// platformIDs calls clGetPlatformIDs or its equivalent. A driver without a device reports an error, which
// gives an empty list.
func platformIDs[ID any](getPlatformIDs uintptr) []ID {
	var ids [maxListed]ID
	var n uint32
	if getPlatformIDs == 0 || int32(callC(getPlatformIDs, maxListed, uintptr(unsafe.Pointer(&ids)), uintptr(unsafe.Pointer(&n)))) != 0 {
		return nil
	}
	return ids[:min(n, maxListed)]
}

func cString(s string) *byte { return &append([]byte(s), 0)[0] }
