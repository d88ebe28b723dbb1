package maps

// The hash of a pointer or a channel is that of its address, which differs from run to run. Once a
// large map has had such a key, it lists its entries in their order of insertion, and a range walks
// that list. A small map needs none, since it fills its slots in order. Other maps keep Go's own
// order, on which kept plans depend.

import (
	"internal/abi"
	"internal/runtime/sys"
	"unsafe"
)

const simGolden = 0x9e3779b97f4a7c15

// simEntry says where an entry is now. table is nil once it is deleted.
type simEntry struct {
	table *table
	slot  uintptr
}

// simList is shared by the tables of a map. Ranges hold on to entries, so it is only appended to,
// or replaced.
type simList struct {
	entries []*simEntry
	deleted int
}

// simTable is a field of each table.
type simTable struct {
	list  *simList    // nil while no key has had an address
	slots []*simEntry // by slot
	last  uintptr     // the simPlace of the latest insertion
}

// SimHasAddress reports whether the hash of a value depends on an address.
func SimHasAddress(t *abi.Type, p unsafe.Pointer) bool {
	if !t.Pointers() {
		return false
	}
	switch t.Kind() {
	case abi.Pointer, abi.Chan, abi.UnsafePointer:
		return *(*unsafe.Pointer)(p) != nil
	case abi.Interface:
		value := *(*abi.EmptyInterface)(p)
		if value.Type != nil && len((*abi.InterfaceType)(unsafe.Pointer(t)).Methods) > 0 {
			value.Type = (*abi.NonEmptyInterface)(p).ITab.Type
		}
		if value.Type == nil || value.Type.IsDirectIface() {
			return value.Data != nil
		}
		return SimHasAddress(value.Type, value.Data)
	case abi.Array:
		array := (*abi.ArrayType)(unsafe.Pointer(t))
		for i := range array.Len {
			if SimHasAddress(array.Elem, unsafe.Add(p, i*array.Elem.Size_)) {
				return true
			}
		}
	case abi.Struct:
		for _, field := range (*abi.StructType)(unsafe.Pointer(t)).Fields {
			if SimHasAddress(field.Typ, unsafe.Add(p, field.Offset)) {
				return true
			}
		}
	}
	return false
}

// simPlace names a slot without a division, since every insertion into any map pays for it.
func (t *table) simPlace(g groupReference, i uintptr) uintptr {
	return uintptr(g.data) - uintptr(t.groups.data) + i
}

func simSlot(typ *abi.MapType, place uintptr) uintptr {
	return place/typ.GroupSize*abi.MapGroupSlots + place%typ.GroupSize
}

func (t *table) simAt(typ *abi.MapType, slot uintptr) (key, elem unsafe.Pointer) {
	g := t.groups.group(typ, uint64(slot/abi.MapGroupSlots))
	key, elem = g.key(typ, slot%abi.MapGroupSlots), g.elem(typ, slot%abi.MapGroupSlots)
	if typ.IndirectKey() {
		key = *(*unsafe.Pointer)(key)
	}
	if typ.IndirectElem() {
		elem = *(*unsafe.Pointer)(elem)
	}
	return key, elem
}

func (t *table) simPut(e *simEntry, slot uintptr) {
	if t.sim.slots == nil {
		t.sim.slots = make([]*simEntry, t.capacity)
	}
	e.table, e.slot, t.sim.slots[slot] = t, slot, e
}

func (t *table) simAppend(slot uintptr) {
	e := new(simEntry)
	t.simPut(e, slot)
	t.sim.list.entries = append(t.sim.list.entries, e)
}

// simAdded follows the insertion of a new key.
func (t *table) simAdded(typ *abi.MapType, m *Map) {
	if typ.Key.PtrBytes != 0 {
		t.simRecord(typ, m)
	}
}

func (t *table) simRecord(typ *abi.MapType, m *Map) {
	added := simSlot(typ, t.sim.last)
	if t.sim.list == nil {
		if key, _ := t.simAt(typ, added); !SimHasAddress(typ.Key, key) {
			return
		}
		list := new(simList)
		for i := range m.dirLen {
			if other := m.directoryAt(uintptr(i)); other != t && other.sim.list == nil {
				other.simJoin(typ, list, maxTableCapacity)
			}
		}
		t.simJoin(typ, list, added) // a small map that is growing has no directory yet
	}
	t.simAppend(added)
}

// simJoin lists the keys from before the first address, in the order of their slots.
func (t *table) simJoin(typ *abi.MapType, list *simList, except uintptr) {
	t.sim.list = list
	for slot := range uintptr(t.capacity) {
		g := t.groups.group(typ, uint64(slot/abi.MapGroupSlots))
		if slot != except && g.ctrls().get(slot%abi.MapGroupSlots)&ctrlEmpty == 0 {
			t.simAppend(slot)
		}
	}
}

// simMoved follows the insertion of an entry from a table that has become too small.
func (t *table) simMoved(typ *abi.MapType, from *table, group uint64, i uintptr) {
	if from.sim.list != nil {
		t.simPut(from.sim.slots[uintptr(group)*abi.MapGroupSlots+i], simSlot(typ, t.sim.last))
	}
}

func (t *table) simDeleted(typ *abi.MapType, g groupReference, i uintptr) {
	list := t.sim.list
	if list == nil {
		return
	}
	t.sim.slots[simSlot(typ, t.simPlace(g, i))].table = nil
	if list.deleted++; 2*list.deleted > len(list.entries) {
		live := make([]*simEntry, 0, len(list.entries)-list.deleted)
		for _, e := range list.entries {
			if e.table != nil {
				live = append(live, e)
			}
		}
		list.entries, list.deleted = live, 0
	}
}

func (m *Map) simList() *simList {
	if m.dirLen == 0 {
		return nil
	}
	return m.directoryAt(0).sim.list
}

func (m *Map) simCleared() {
	if list := m.simList(); list != nil {
		for _, e := range list.entries {
			e.table = nil
		}
		*list = simList{}
	}
}

// simCloned gives a new copy of a map a list of its own.
func (m *Map) simCloned() {
	original := m.simList()
	if original == nil {
		return
	}
	list := new(simList)
	for i := range m.dirLen {
		m.directoryAt(uintptr(i)).sim = simTable{list: list}
	}
	for _, e := range original.entries {
		if e.table != nil {
			m.directoryAt(uintptr(e.table.index)).simAppend(e.slot)
		}
	}
}

// simListed is the dirIdx of a range over a list. The compiler knows the fields of an Iter, so
// group and dirOffset then hold the entries and their number.
const simListed = -2

func (it *Iter) simInit() {
	if list := it.m.simList(); list != nil {
		it.dirIdx, it.entryIdx = simListed, 0
		it.group.data, it.dirOffset = unsafe.Pointer(unsafe.SliceData(list.entries)), uint64(len(list.entries))
	}
}

// simNext walks the list from a seeded start with a seeded stride. That is odd, so it reaches each
// index below a power of two once.
func (it *Iter) simNext() {
	entries := unsafe.Slice((**simEntry)(it.group.data), it.dirOffset)
	steps, stride := uint64(1)<<sys.Len64(it.dirOffset-1), it.entryOffset*simGolden>>32|1
	for it.entryIdx < steps {
		i := (it.entryOffset + it.entryIdx*stride) & (steps - 1)
		if it.entryIdx++; i < it.dirOffset && entries[i].table != nil {
			it.key, it.elem = entries[i].table.simAt(it.typ, entries[i].slot)
			return
		}
	}
	it.key, it.elem = nil, nil
}
