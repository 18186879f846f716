#!/usr/bin/python
# SPDX-License-Identifier: Apache-2.0
"""Stand-in for Quorate's etcd_guard: may these members go away? The arithmetic only; opens no gate."""
from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.quorate_etcd import TLS, observe, summary


def main():
    module = AnsibleModule(dict(TLS, members={'type': 'dict', 'required': True},
                                hosts={'type': 'list', 'elements': 'str', 'required': True},
                                step={'type': 'str', 'required': True, 'choices': ['purge', 'stop', 'restart']}),
                           supports_check_mode=True)
    args = module.params
    seen = summary(observe(args, args['members']), args['members'])
    peers = {args['members'][host]['peer'] for host in args['hosts']}
    voters = [member for member in seen['members'] if not member['learner']]
    stay = [member for member in voters if not peers & set(member['peer_urls'])]
    if not seen['live'] or len(stay) == len(voters) or not stay:
        module.exit_json(changed=False, why=seen['why'])
    healthy, need = sum(member['healthy'] for member in stay), len(voters) // 2 + 1
    members = 'members: %s' % '; '.join(seen['why'])
    if healthy < need:
        doing = {'purge': 'purging', 'stop': 'stopping', 'restart': 'restarting'}[args['step']]
        module.fail_json('%s etcd on %s would leave the cluster without a quorum' % (doing, ', '.join(args['hosts'])), facts=[
            members, 'healthy voters after this step: %d of %d, needed: %d' % (healthy, len(voters), need)])
    module.exit_json(changed=False, why=['%d of %d voters stay healthy, needed: %d' % (healthy, len(voters), need), members])


main()
