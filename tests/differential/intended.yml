# For each rule of intended.py, a play on h1 and h2 that shows its difference. `>` has the options of its command, and `@` other files.
end_forgets_a_failure:
  force_handlers: true
  tasks:
    - {name: t1, fail: {}, when: inventory_hostname == 'h1'}
    - {name: m2, meta: end_play}
end_in_a_block_of_a_rescue:
  tasks:
    - block: [{name: t1, fail: {}}]
      rescue: [block: [{name: m2, meta: end_play}]]
end_of_a_role_stops_at_an_imported_one:
  "@":
    roles/ra/tasks/main.yml: [{name: m1, meta: end_role}, {name: i2, import_role: {name: rb}}, {name: t3, debug: {}}]
    roles/rb/tasks/main.yml: [{name: t4, debug: {}}]
  roles: [{role: ra}]
rescue_of_an_unreadable_include_ends:
  serial: 1
  tasks:
    - block: [{name: i1, include_tasks: {file: missing.yml}}]
      rescue: [{name: t2, debug: {}}]
unreadable_include_with_a_loop:
  tasks: [{name: i1, include_tasks: {file: missing.yml}, loop: [1, 2]}]
skipped_always_skips_flushes_and_ends_of_roles:
  ">": [--skip-tags=always]
  handlers: [{name: ha, debug: {}}]
  tasks: [{name: t1, debug: {}, changed_when: true, notify: ha}]
one_task_after_max_fail_percentage:
  max_fail_percentage: 40
  tasks:
    - block: [{name: t1, fail: {}, run_once: true}]
      always: [{name: t2, debug: {}}, {name: t3, debug: {}}]
flush_resumes_after_a_failed_handler:
  handlers: [{name: ha, debug: {}}, {name: hb, fail: {}}]
  tasks:
    - block: [{name: t1, debug: {}, changed_when: true, notify: hb}, {name: m2, meta: flush_handlers}]
      rescue: [{name: t3, debug: {}, changed_when: true, notify: ha}]
  post_tasks: [{name: t4, debug: {}}]
handler_notifies_an_earlier_one:
  handlers: [{name: hb, debug: {}}, {name: ha, debug: {}, changed_when: true, notify: hb}]
  tasks: [{name: t1, debug: {}, changed_when: inventory_hostname == 'h1', notify: ha}]
  post_tasks: [{name: t2, debug: {}}, {name: t3, debug: {}}]
