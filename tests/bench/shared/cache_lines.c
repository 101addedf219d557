/* A Valgrind tool that finds the cache lines that event loops share.
 *
 * The tool follows each load and store of the threads whose names begin with "loop", in the libraries too. It
 * counts a transfer when a loop first reads or writes a line that another loop has written. Taking a lock is
 * a write. The tool does not see the kernel's memory. `vgdb dump` prints the counts and resets them. */
#include <pub_tool_basics.h>

#include <pub_tool_clreq.h>
#include <pub_tool_debuginfo.h>
#include <pub_tool_gdbserver.h>
#include <pub_tool_hashtable.h>
#include <pub_tool_libcassert.h>
#include <pub_tool_libcbase.h>
#include <pub_tool_libcfile.h>
#include <pub_tool_machine.h>
#include <pub_tool_mallocfree.h>
#include <pub_tool_stacktrace.h>
#include <pub_tool_tooliface.h>
#include <pub_tool_vki.h>

#define LINE_BYTES  64
#define FRAMES_MAX  10
#define THREADS_MAX 500 /* Valgrind's default */

struct line {
    VgHashNode node; /* the key is the address divided by LINE_BYTES */
    ULong writer;    /* the bit of the loop that wrote last */
    ULong holders;   /* the bits of the loops that have seen that write */
    UInt transfers;
    UInt writes; /* the changes of `writer` */

    /* The latest transfer. */
    Addr address;
    Addr frames[FRAMES_MAX];
    UInt frame_count;
};

struct thread {
    Bool is_known; /* whether `bit` is valid until the next dump */
    ULong bit;     /* 0 unless the thread is a loop */
    ULong accesses;
};

static VgHashTable *lines;
static struct thread threads[THREADS_MAX];
static ThreadId running;

static ULong bit_of_running_thread(void)
{
    HChar name[17] = "";
    Int fd = VG_(fd_open)("/proc/thread-self/comm", VKI_O_RDONLY, 0);

    tl_assert(fd >= 0);
    VG_(read)(fd, name, sizeof name - 1);
    VG_(close)(fd);
    return VG_STREQN(5, name, "loop-") ? 1ULL << VG_(strtoll10)(name + 5, NULL) : 0;
}

/* A new thread has its parent's name at first, so the tool reads the name only after the next dump. */
static void on_thread_created(ThreadId parent, ThreadId id)
{
    threads[id] = (struct thread){.is_known = True};
}

static void on_thread_switch(ThreadId id, ULong blocks)
{
    running = id;
    if (!threads[id].is_known)
        threads[id] = (struct thread){.is_known = True, .bit = bit_of_running_thread()};
}

static void touch_line(Addr address, ULong loop, Bool is_write)
{
    struct line *line = VG_(HT_lookup)(lines, address / LINE_BYTES);

    if (!line) {
        if (is_write) {
            line = VG_(malloc)("line", sizeof *line);
            *line = (struct line){.node.key = address / LINE_BYTES, .writer = loop, .holders = loop};
            VG_(HT_add_node)(lines, line);
        }
        return;
    }
    if (!(line->holders & loop)) {
        line->holders |= loop;
        line->transfers++;
        line->address = address;
        line->frame_count = VG_(get_StackTrace)(running, line->frames, FRAMES_MAX, NULL, NULL, 0);
    }
    if (is_write) {
        line->writes += line->writer != loop;
        line->writer = line->holders = loop;
    }
}

static void on_access(Addr start, UWord bytes, UWord is_write)
{
    if (!threads[running].bit)
        return;
    threads[running].accesses++;
    for (Addr address = start; address < start + bytes; address = VG_ROUNDUP(address + 1, LINE_BYTES))
        touch_line(address, threads[running].bit, is_write);
}

/* A later mapping at the same address has other memory. */
static void on_unmap(Addr start, SizeT bytes)
{
    for (Addr address = start; address < start + bytes; address += LINE_BYTES) {
        struct line *line = VG_(HT_lookup)(lines, address / LINE_BYTES);

        if (line)
            line->holders = ~0ULL;
    }
}

static void add_call(IRSB *block, IRExpr *address, IRType type, Bool is_write, IRExpr *guard)
{
    IRExpr **arguments = mkIRExprVec_3(address, mkIRExpr_HWord(sizeofIRType(type)), mkIRExpr_HWord(is_write));
    IRDirty *call = unsafeIRDirty_0_N(0, "on_access", VG_(fnptr_to_fnentry)(on_access), arguments);

    if (guard)
        call->guard = guard;
    addStmtToIRSB(block, IRStmt_Dirty(call));
}

static void add_store_call(IRSB *block, IRExpr *address, const IRExpr *data, IRExpr *guard)
{
    add_call(block, address, typeOfIRExpr(block->tyenv, data), True, guard);
}

static void instrument_statement(IRSB *block, const IRStmt *statement)
{
    if (statement->tag == Ist_WrTmp && statement->Ist.WrTmp.data->tag == Iex_Load) {
        const IRExpr *load = statement->Ist.WrTmp.data;

        add_call(block, load->Iex.Load.addr, load->Iex.Load.ty, False, NULL);
    } else if (statement->tag == Ist_Store) {
        add_store_call(block, statement->Ist.Store.addr, statement->Ist.Store.data, NULL);
    } else if (statement->tag == Ist_StoreG) {
        const IRStoreG *store = statement->Ist.StoreG.details;

        add_store_call(block, store->addr, store->data, store->guard);
    } else if (statement->tag == Ist_CAS) {
        add_store_call(block, statement->Ist.CAS.details->addr, statement->Ist.CAS.details->dataLo, NULL);
    } else if (statement->tag == Ist_LLSC && !statement->Ist.LLSC.storedata) {
        /* A call between a load-linked and its store could make the store fail, so the load stands
         * for both. */
        add_call(block, statement->Ist.LLSC.addr, Ity_I8, True, NULL);
    }
}

static IRSB *instrument(VgCallbackClosure *closure, IRSB *original, const VexGuestLayout *layout,
                        const VexGuestExtents *extents, const VexArchInfo *host, IRType guest_word,
                        IRType host_word)
{
    IRSB *block = deepCopyIRSBExceptStmts(original);

    for (Int i = 0; i < original->stmts_used; i++) {
        instrument_statement(block, original->stmts[i]);
        addStmtToIRSB(block, original->stmts[i]);
    }
    return block;
}

static void print_line(const struct line *line)
{
    DiEpoch epoch = VG_(current_DiEpoch)();
    const HChar *name;
    PtrdiffT offset;

    VG_(gdb_printf)("line %u %u %#lx", line->transfers, line->writes, line->address);
    if (VG_(get_datasym_and_offset)(epoch, line->address, &name, &offset))
        VG_(gdb_printf)(" (%s)", name);
    for (UInt i = 0; i < line->frame_count; i++)
        VG_(gdb_printf)("\t%s", VG_(describe_IP)(epoch, line->frames[i], NULL));
    VG_(gdb_printf)("\n");
}

static void dump(void)
{
    struct line *line;

    for (ThreadId id = 0; id < THREADS_MAX; id++) {
        if (threads[id].bit)
            VG_(gdb_printf)("loop %llu\n", threads[id].accesses);
        threads[id] = (struct thread){0};
    }
    VG_(HT_ResetIter)(lines);
    while ((line = VG_(HT_Next)(lines))) {
        if (line->transfers > 0)
            print_line(line);
        line->transfers = line->writes = 0;
    }
}

static Bool on_request(ThreadId id, UWord *arguments, UWord *result)
{
    if (arguments[0] != VG_USERREQ__GDB_MONITOR_COMMAND || !VG_STREQ((const HChar *)arguments[1], "dump"))
        return False;
    dump();
    *result = True;
    return True;
}

static void start(void)
{
    lines = VG_(HT_construct)("lines");
}

static void finish(Int exit_code)
{
    VG_(HT_destruct)(lines, VG_(free));
}

static void describe_tool(void)
{
    VG_(details_name)("cache_lines");
    VG_(details_description)("finds the cache lines that event loops share");
    VG_(details_copyright_author)("");
    VG_(details_bug_reports_to)("Penstock");
    VG_(basic_tool_funcs)(start, instrument, finish);
    VG_(needs_client_requests)(on_request);
    VG_(track_die_mem_munmap)(on_unmap);
    VG_(track_pre_thread_ll_create)(on_thread_created);
    VG_(track_start_client_code)(on_thread_switch);
}

VG_DETERMINE_INTERFACE_VERSION(describe_tool)
