package clock

// A process reads the time through the vDSO, a small library that the kernel maps into it. Writing
// to that mapping gives the process a private copy, as a debugger's breakpoint does. The copy gets
// functions that make the system call and add the offset, and the old entries jump to them.

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// stub is the machine code of those functions. It follows the offset, which has 8 bytes.
var stub = []byte{
	// clock_gettime(id, timespec), at 0x08
	0xb8, 0xe4, 0x00, 0x00, 0x00, // mov eax, SYS_clock_gettime
	0x0f, 0x05, // syscall
	0x85, 0xc0, // test eax, eax
	0x75, 0x32, // jnz done
	0x83, 0xff, 0x0b, // cmp edi, CLOCK_TAI
	0x77, 0x2d, // ja done: a negative ID measures CPU time
	0x8d, 0x4f, 0xfe, // lea ecx, [rdi-2]
	0x83, 0xf9, 0x01, // cmp ecx, 1
	0x76, 0x25, // jbe done: so do the IDs 2 and 3
	0xb9, 0x00, 0xca, 0x9a, 0x3b, // mov ecx, 1e9
	0x48, 0x69, 0x06, 0x00, 0xca, 0x9a, 0x3b, // imul rax, [rsi], 1e9
	0x48, 0x03, 0x46, 0x08, // add rax, [rsi+8]
	0x48, 0x03, 0x05, 0xc9, 0xff, 0xff, 0xff, // add rax, [offset]
	0x31, 0xd2, // xor edx, edx
	0x48, 0xf7, 0xf1, // div rcx
	0x48, 0x89, 0x06, // mov [rsi], rax
	0x48, 0x89, 0x56, 0x08, // mov [rsi+8], rdx
	0x31, 0xc0, // xor eax, eax
	0xc3, // done: ret

	// gettimeofday(timeval, _), at 0x46
	0x31, 0xc0, // xor eax, eax
	0x48, 0x89, 0xfe, // mov rsi, rdi
	0x48, 0x85, 0xff, // test rdi, rdi
	0x74, 0xf5, // jz done
	0x31, 0xff, // xor edi, edi
	0xe8, 0xb1, 0xff, 0xff, 0xff, // call clock_gettime
	0x8b, 0x46, 0x08, // mov eax, [rsi+8]
	0x31, 0xd2, // xor edx, edx
	0xb9, 0xe8, 0x03, 0x00, 0x00, // mov ecx, 1000
	0xf7, 0xf1, // div ecx
	0x48, 0x89, 0x46, 0x08, // mov [rsi+8], rax
	0x31, 0xc0, // xor eax, eax
	0xc3, // ret

	// time(seconds), at 0x6a
	0x49, 0x89, 0xf8, // mov r8, rdi
	0x31, 0xff, // xor edi, edi
	0x50, 0x50, // push rax, twice: room for a timespec
	0x48, 0x89, 0xe6, // mov rsi, rsp
	0xe8, 0x8f, 0xff, 0xff, 0xff, // call clock_gettime
	0x58, 0x5a, // pop rax, and pop rdx
	0x4d, 0x85, 0xc0, // test r8, r8
	0x74, 0xc5, // jz done
	0x49, 0x89, 0x00, // mov [r8], rax
	0xc3, // ret
}

// stubEntries has the distance of each function from the offset.
var stubEntries = map[string]int64{"__vdso_clock_gettime": 0x08, "__vdso_gettimeofday": 0x46, "__vdso_time": 0x6a}

// vdsoLayout has positions from the start of the vDSO, which is the same in every process.
type vdsoLayout struct {
	offsetAt int64            // just behind what the kernel has loaded
	jumps    map[int64][]byte // by the entry that each replaces
}

// layout reads the vDSO of this process.
var layout = sync.OnceValues(func() (*vdsoLayout, error) {
	start, err := vdsoStart(os.Getpid())
	if err != nil {
		return nil, err
	}
	memory, err := os.Open("/proc/self/mem")
	if err != nil {
		return nil, err
	}
	defer memory.Close()
	library, err := elf.NewFile(io.NewSectionReader(memory, start, 1<<20))
	if err != nil {
		return nil, err
	}
	symbols, err := library.DynamicSymbols()
	if err != nil {
		return nil, err
	}
	var end int64
	for _, segment := range library.Progs {
		end = max(end, int64(segment.Off+segment.Filesz))
	}
	l := &vdsoLayout{offsetAt: (end + 15) &^ 15, jumps: map[int64][]byte{}}
	for _, symbol := range symbols {
		if entry, ok := stubEntries[symbol.Name]; ok {
			const jump, jumpSize = 0xe9, 5
			distance := l.offsetAt + entry - int64(symbol.Value) - jumpSize
			l.jumps[int64(symbol.Value)] = binary.LittleEndian.AppendUint32([]byte{jump}, uint32(distance))
		}
	}
	if len(l.jumps) != len(stubEntries) {
		return nil, errors.New("this kernel's vDSO lacks a function of the clock")
	}
	return l, nil
})

// vdsoStart returns the address of a process's vDSO, from its auxiliary vector.
func vdsoStart(pid int) (int64, error) {
	const atSysinfoEhdr = 33
	vector, err := os.ReadFile(fmt.Sprintf("/proc/%d/auxv", pid))
	for ; len(vector) >= 16; vector = vector[16:] {
		if binary.LittleEndian.Uint64(vector) == atSysinfoEhdr {
			return int64(binary.LittleEndian.Uint64(vector[8:])), nil
		}
	}
	return 0, errors.Join(errors.New("the process has no vDSO"), err)
}

// patch makes the process's clocks add an offset, unless they do so already.
func (p *process) patch(offset time.Duration) error {
	l, err := layout()
	if err != nil {
		return err
	}
	start, err := vdsoStart(p.id)
	if err != nil {
		return err
	}
	p.offsetAt = start + l.offsetAt
	if err := p.setOffset(offset); err != nil {
		return err
	}
	present := make([]byte, len(stub))
	if _, err := p.memory.ReadAt(present, p.offsetAt+8); err != nil || bytes.Equal(present, stub) {
		return err
	}
	if _, err := p.memory.WriteAt(stub, p.offsetAt+8); err != nil {
		return err
	}
	for entry, jump := range l.jumps {
		if _, err := p.memory.WriteAt(jump, start+entry); err != nil {
			return err
		}
	}
	return nil
}

func (p *process) setOffset(offset time.Duration) error {
	_, err := p.memory.WriteAt(binary.LittleEndian.AppendUint64(nil, uint64(offset)), p.offsetAt)
	return err
}
