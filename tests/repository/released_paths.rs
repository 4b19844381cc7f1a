//! Every public Rust path of release d69fac1. This file has no test to run: it does not compile if a path is lost.
//!
//! Never remove a name here. An item that is moved or renamed keeps its old path through a `#[doc(hidden)] pub use`. A name that
//! several modules have is imported `as _` after its first use.

#![expect(unused_imports, reason = "the imports are the check")]

mod root {
    use kassa::{
        api::{
            BATCH_WAIT, BODY_BYTES_MAX, BODY_READ_AWAY_BYTES_MAX, Front, HEADERS_BYTES_MAX, HEADERS_MAX,
            Limits, REQUEST_WAIT, Shop, URI_BYTES_MAX, V1_BODY_BYTES_MAX,
            access::{EXTENSIONS, Gate, Grant, Grants, Right, has_token},
            answers::{
                CheckedOut, Credit, Decimal, Forgotten, Funds, Item, ItemNamed, Loaded, Order, OrderNamed,
                PaymentStatus, Replaced, Scaled, Stock, UserNamed, order, response,
            },
            arguments::{Args, Argument, Arguments, BatchSize, OrderIds, Quantity, Units},
            body::{Received, receive},
            contract::{Contract, contract, document},
            document as _,
            document::{Document, Operation, order_lines},
            door::Door,
            front::{DIRECT_ONLY, Direct, Front as _, unknown_path},
            health::{PATHS, routes},
            key::{HEADER, ID_HEADER, Key, fresh, hash_id, identify, of_headers},
            level::check_level,
            malformed::answer,
            many::{Checkouts, RefusedOrder},
            noted::{Noted, Notes, Parent, is_failure},
            outcome::{overloaded, tell},
            problem::{Code, PROBLEM_JSON, Problem, ProblemDetails},
            request::{check, headers_too_large, uri_too_long},
            serve,
            server::{Service, serve as _},
            shop::Shop as _,
            tally::{Asked, CHECKOUT, Counts, OTHER, Rejected, Tally, route},
            v1::{
                Pod, Routes, check_ledger,
                lists::{ROUTES, Read, Taken},
            },
            wire::Wire,
        },
        backup::{
            Error, FILES, MANIFEST, Result, Sizes, Target,
            format::{
                Copied, Entries, FORMAT, File, History, Manifest, Part, Records, Scan, Tail, place, sha256,
            },
            reader::{Moment, manifest, require_entries, times, verify},
            restore::{Plan, Replica, Restored, Tables, restore},
            writer::{Writer, check_origin},
        },
        books::{
            Cluster, Error as _, Result as _, all_shards,
            audit::{Finding, LATE_MS_MAX, Verdict, audit},
            cursor::Cursor,
            cut::{Closed, Cut, Settled, close, wait_until_finished},
            export::{accounts, each_entry, orders, shards},
            feed::{Events, Part as _, SHARDS_MAX, Start, page},
            pages::{Page, find, list, order as _, orders as _, statement},
            report::{Report, report, today},
            shapes::{
                AccountName, Customer, Entry, Event, Item as _, ItemOrCustomer, List, Order as _, OrderLine,
                OrderVersion, Refund, RefundedLine, ledger_time, time,
            },
            shards_of,
            trim::{harm, trim},
        },
        checkout::{
            Units as _, Vote,
            coordinator::{Coordinator, RESEND_AFTER},
            courier::Courier,
            outgoing::{Outgoing, Timing, ToStock},
            participant::{ASK_AGAIN, Cover, DOUBT, DOUBT_WANTED, Participant, QUEUE_MAX, Waiting},
            step::{Checkout, Step, Subject, Then},
        },
        cli::{
            certs::{CertsArgs, ensure, run},
            check::{CheckArgs, run as _},
            config::{
                Config, Environment, Setting, Settings, in_file, print, print_in_effect, read_file,
                toml_value,
            },
            convert::{
                ConvertArgs, Sources,
                compare::{Comparison, Totals},
                run as _,
                translate::{
                    VoidEdits, answer as _, batch, cluster, empty, orders as _, payment, round, stock,
                },
                write,
            },
            health::{HealthArgs, run as _},
            import::{Fault, Faults, ImportArgs, Kind, Options, Row, read, run as _},
            nginx_config::{NginxConfigArgs, run as _},
            parent::{WithParentArgs, die_with, run as _},
            recover::{RecoverArgs, run as _},
            replace::{ReplaceArgs, run as _},
            run as _,
            serve::{ServeArgs, run as _},
            status::{StatusArgs, run as _},
            up::{
                HTTP_PORT_DEFAULT, NGINX_BELOW, UpArgs, front,
                layout::{KEPT, PODS_DEFAULT, PODS_MAX, Size, begin, lock, take},
                nginx::{CONTAINER_PODS_MIN, Front as _, Nginx},
                prepare_new, run as _,
            },
        },
        fabric::{
            Admitted, Deliver, Ended, Event as _, LinkNo, Links, Network, Room, Sent, Timing as _,
            faults::{Faults as _, Illness},
            formation::Forming,
            formed::{ClusterId, Formed},
            frame::{FORMAT_VERSION, FRAME_BYTES_MAX, FrameError, HEADER_BYTES, decode, encode, split},
            handshake::{Dialed, Duplex, LinkError, answer as _, connect, hear, introduce},
            hello::{HELLO_BYTES_MAX, Hello, Refusal, Reply, Terms, shortened},
            identity::{Identity, IdentityError, refuse},
            meeting::{Meeting, meet},
            roll_call::{Heard, RollCall},
            start,
            tls::{Files, NAME, Sealer, Tls, TlsError, check as _, explain, provider},
        },
        failpoint::{ENABLED, OF_BACKUP, OF_CONVERT, OF_EACH_STORE, OF_RESTORE, SITES, hit, hit_in, unknown},
        modules::{
            batch::{BatchRecord, Load, insert_and_prune, newest_covering},
            cluster::{Cluster as _, Command, Entry as _, Outcome},
            context::{Context, Listed, PAGE_BYTES_MAX, View},
            delivery::{ByShard, Delivery, Queues, TABLE, by_shard},
            disks::{Disks, NewDisk},
            keys::{Expiry, KEPT as _, TABLE as _, bucket, find as _, kept_since, remember, remember_since},
            ledger::{
                ADJUSTMENTS, AccountRecord, Accounts, Body, Cart, CartEvent, Cause, Change, ColdRead,
                Decision, Entry as _, HEAD, Ledger, Move, MoveKind, Opening, OrderEvent, PAGES, PAGES_MAX,
                Posting, Read as _, Sale, account_of_adjustment, adjusted_before, decode_account,
                find_adjustment, import_account, list_records, page_key,
            },
            machine::{
                Effect, Key as _, Machine, Records as _, Saved, Sharded, decode as _, decode_each,
                encode as _, encode_as, from_pages, key_in, save, to_pages,
            },
            operations::{Access, Edit, OrderOp, PayerOp, Typed},
            order::{
                CLOSE_ID, CheckoutLines, Chunk, EDITS_MAX, Edit as _, EditKind, FetchedReceipts, ITEMS_MAX,
                Line, ORDERS, Operation as _, OrderSet, OrderState, OrderStore, add_item, checkout_lines,
                create, decode_body, derived, fold, item_of, line_id, mint_id, mint_order_id, parse_order_id,
                receipt_id, refund_id, remove_item, view,
            },
            payment::{
                BATCHES, Charge, Command as _, Expiries, History as _, KeyAnswer, KeyEntry, ORDERS as _,
                OrderPayments, OrderRecord, OrderRef, Outcome as _, Payment, Payments, Place, Prepared,
                Promise, Query, UNFINISHED, User, is_overwritten, order_of_key, order_payments,
                placed_before, prepared_key,
            },
            plan::{Holding, Plan as _, Schedule, Size as _},
            receipt::{Generation, Receipt, ReceiptLine},
            restore::{Restorable, Shape},
            stock::{
                BATCHES as _, Command as _, Item as _, Outcome as _, Owed, Prices, Purpose, Query as _,
                Reservation, Reserved, ReservedLine, Stock as _, Txns, Units as _, batch_key, item_key, load,
            },
        },
        net::{connect as _, connect_to_any, listen},
        node::{
            CLEAR, CallId, CallKind, ClientId, Commit, Config as _, DiskRead, Figures, Held, Input, META,
            Message, Meta, Node, OrdersMeta, Part as _, Replace, Reply as _, Round, Tables as _,
            Waiting as _,
            config::{Commit as _, Config as _, Limits as _, Protocol, Setup, Timing as _},
            counts::{BOUNDS_US, Checkouts as _, Counts as _, Histogram},
            export::{POSITION, first_order_checkpoint},
            log::{
                Log, LogError, Logged, POSITION as _, Record, STORES, Writing, Written, beside, position_of,
                store_of, written,
            },
            lookup::{Entity, Located},
            message::{
                Call, CallId as _, CallKind as _, Duty, Fate, Message as _, Operation as _, Part as _,
                Record as _, Response, Shown, Stamp,
            },
            store_of as _,
            timelines::{KEY, SHARD, of_disk},
            trace::{Attempt, BYTES_MAX, Mark, Stage, Trace},
        },
        operator::{
            Cluster as _, Guard, Letter, Question, Setup as _, Sources as _,
            builds::{Builds, name},
            console::{FILES as _, Source, routes as _},
            findings::{Finding as _, Kind as _, of_machine, of_reports, of_silent, of_statuses},
            moved::routes as _,
            process::{cpu_seconds, disk_bytes, memory_limit_bytes, open_files, resident_bytes, store_bytes},
            report::{
                Contact, Disk, HISTORY_S, Report as _, Sales, Usage, VERSION, last_backup, merge, planner,
                silent,
            },
            start as _,
            trace::{Marked, Step as _, Trace as _},
            upgrade::{NotReady, Survey, raise},
            vitals::{Vitals, probe},
        },
        runtime::{
            Handle,
            clock::{Clock, span, wall, wall_us},
            event_loop::{ALLOCATIONS, Directory},
            faults::{Faults as _, SlowDisk},
            figures::{Board, Figures as _},
            handle::{Event as _, Handle as _, Inspection, Readiness},
            persist::Writer as _,
            recovered::{RecoverError, Recovered},
            stores::{
                InspectedStores, JOURNAL, NAMES, OpenFiles, SHARDS_MAX as _, Stores, Tables as _,
                directories, lacks_room, number,
            },
        },
        version::build,
    };
}

mod contract {
    use kassa_contract::{
        exit::{BROKEN, REFUSED, fail_stop, refused, say},
        fail::{Exit, Failure, disk, exit_of, impossible, refused as _, usage},
        ledger::{
            Account, AccountId, Balance, Chain, DeliveryNo, Head, LedgerAnswer, LedgerOp, LedgerTime, Origin,
            Position, Sales, Unfinished,
        },
        level::{Build, Level},
        money::{FRACTION_DIGITS, Money, MoneyError, TEXT_BYTES_MAX, WHOLE_DIGITS_MAX},
        orders::{
            Fingerprint, HOLD_SECONDS_MAX, LINES_MAX, Line, LineName, Locator, Order, OrderName, OrderState,
            Payment, Purchase, PurchaseLine, REFUNDED_LINES_MAX, REFUNDS_MAX, Ref, Refund, RefundId,
            RefundRequest, Returned, Terms,
        },
        print::{error, is_closed, line, screen},
        request::{
            Answer, BATCH_MAX, CHECKOUTS_MAX, ID_BYTES_MAX, ItemId, NotForgotten, NotReplaced, NotScaled, Op,
            OrderId, OrderView, Outcome, Refusal, Request, RequestId, Scale, UNITS_MAX, UserId, batch_index,
        },
        status::{
            Certificate, Cost, DiskStatus, LinkStatus, Locks, Move, PeerStatus, PlanStatus, Refill,
            RefusedStatus, ShardStatus, Status, WaitingStatus,
        },
        text::{escape, escape_lines},
        v1::{
            Adjusted, Adjustment, AdjustmentId, BULK_LINES_MAX, Declined, ItemRow, ROWS_MAX, Recount,
            StockAdjustment, TEXT_BYTES_MAX as _, V1Answer, V1Op, WalletAdjustment, check_id,
        },
    };
}

mod lab {
    use kassa_lab::{
        bench::{
            BenchArgs,
            comparison::{Measure, Verdict, in_turns, mean, measures},
            cost::{Cost, Meter, Reading},
            engine::{NEVER_SENT, run},
            load::{Kind, Load, Source},
            noop::{Handlers, Noop, Start, measure},
            page::{page, percentiles, throughput},
            report::{Comparison, Latency, OpenLoop, Quantile, Report},
            run as _,
            shop::{Books, Shop, UNITS, replaced_by_batch},
            tally::{Failed, Offered, Sample, Tally},
        },
        children::{OWN_KEYS, Remote, Spec, describe, is_final, is_own_variable, keep, pid, signal, spawn},
        compare::{CompareArgs, run as _},
        crowd::{Ask, Caller, all_good, ask_all, fields, key, reach, run_word},
        fault::PodFault,
        histories::{
            answers::{check, edits},
            books::check as _,
            feed::{Event, Mirror, Summaries, Summary, told},
            findings::{Book, Report as _, Wrong, by_book},
            linear::{CONFIGURATIONS_MAX, Entry, State, Verdict as _, check as _, smallest},
            models::{
                Item, Seen, Standing, User,
                item::{moved, refused},
            },
            shop::{BASE, ItemInfo, Key, MADE_ITEMS_MAX, OrderInfo, Record, Shop as _, Target},
            v1::{
                answers::check as _,
                effects::{Effect, Timed, all},
                order_of,
            },
            workload::{Plan, Workload},
        },
        http::{ANSWER_WAIT_MAX, Answer, Broken, Connection, Kept, Target as _, field, send_token},
        machine::Machine,
        page::{
            Colour, Page, Tone,
            axis::Axis,
            escape,
            number::{float, grouped, short},
            plot::{Band, Line, Plot, Point},
            table::Table,
        },
        place::{BEING_WRITTEN, DATA_DEFAULT, operators, remove, shop, write, write_whole},
        prepared::{Prepare, Prepared, PreparedFront, Preparing, Wanted},
        status::{NoStatus, of, plan},
        torture::{
            TortureArgs,
            cluster::Cluster,
            run as _,
            schedule::{Fault, Kind as _, MORE_PODS, NGINX, WARM_MS, lines, schedule},
        },
        trial::{Fault as _, State as _, Trial},
        verify::{Report as _, VerifyArgs, run as _, verify},
        wire::{body, outcome, request},
    };
}

mod protocols {
    use kassa_protocols::{
        breaks::{is, met},
        effects::Effects,
        encoding::append,
        eventual::{
            ASKED_MIN, BUCKETS, Compare, Compared, Config, Cursor, Durable, EDITS_PENDING_MAX, Effects as _,
            Event, Item, JOURNAL_ENTRIES_MAX, LARGE_BUCKETS, Merged, Message, Record, Replica, Sets, Timing,
            WINDOW_ENTRIES, bucket_of, entity_seed, item_digest,
        },
        ids::{Ballot, DiskId, Incarnation, Member, Module, OpId, PodId, Replacement, Shard, ShardNo, TxnId},
        members::{MEMBERS_MAX, Members, Presence, REPLICAS_MAX, TooMany},
        patience::Patience,
        paxos::{
            Body, Config as _, Durable as _, Effects as _, Entry, Event as _, HISTORY_BYTES_MAX,
            Message as _, PROPOSALS_IN_FLIGHT_MAX, PreVoted, Prefix, ReadState, Record as _, Replica as _,
            Timing as _, Verdict, judge,
        },
        placement::{HASH_VERSION, place, place_two, shard_of, shard_of_hash},
        tables::{Change, Difference, Disk, Page, Scanned, State, overlay},
        time::{SHARD_TIME_STEP_MAX, ShardClock, ShardTime, Span, Time},
        timeline::{Conflict, Relation, Speaker, Timeline, Timelines},
    };
}

mod storage {
    use kassa_storage::{
        COPY_PREFIX, Change, CommitError, Damage, Fault, Filters, Inspected, InspectedLog, Log, OnFault,
        OpenError, Options, PrivateCopy, ReadError, Report, ShardReport, Store,
        breaks::met,
        check, check_and_read, check_format,
        failpoint::{ENABLED, hit, hit_in, site},
        lacks_room,
        litter::{entries, is_litter},
        places_for_copies,
    };
}
